#include "storage/format/meta_properties.h"

#include <optional>

#include <fmt/format.h>

#include "reactor/base/trim.h"
#include "storage/format/checkpoint.h"

namespace pelton::storage {
namespace {

constexpr std::string_view kPropertyBlanks = " \t\r\f";

// Java writes '\' before ':', '=', '#', '!' and itself.
std::string unescaped(std::string_view text) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size()) ++i;
    plain.push_back(text[i]);
  }
  return plain;
}

struct RawProperties {
  std::optional<std::string> version, node_id, broker_id, cluster_id, directory_id;
};

void take_line(std::string_view line, RawProperties& raw) {
  line = trim(line, kPropertyBlanks);
  if (line.empty() || line[0] == '#' || line[0] == '!') return;
  size_t equals = line.find('=');
  if (equals == std::string_view::npos) return;
  std::string_view key = trim(line.substr(0, equals), kPropertyBlanks);
  std::string value = unescaped(trim(line.substr(equals + 1), kPropertyBlanks));
  if (key == "version") raw.version = value;
  if (key == "node.id") raw.node_id = value;
  if (key == "broker.id") raw.broker_id = value;
  if (key == "cluster.id") raw.cluster_id = value;
  if (key == "directory.id") raw.directory_id = value;
}

RawProperties take_lines(std::string_view text) {
  RawProperties raw;
  while (!text.empty()) {
    size_t end = text.find('\n');
    take_line(text.substr(0, end), raw);
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
  }
  return raw;
}

}  // namespace

std::string format_meta_properties(const MetaProperties& properties) {
  return fmt::format("#\ncluster.id={}\ndirectory.id={}\nnode.id={}\nversion=1\n",
                     properties.cluster_id, properties.directory_id.to_string(), properties.node_id);
}

bool is_zookeeper_mode(std::string_view text) {
  RawProperties raw = take_lines(text);
  return raw.version ? *raw.version == "0" : raw.broker_id.has_value();
}

Result<MetaProperties, std::string> parse_meta_properties(std::string_view text) {
  RawProperties raw = take_lines(text);
  if (!raw.version) return std::unexpected("version is missing");
  if (*raw.version != "1") {
    return std::unexpected(fmt::format("version {} is not supported, only version 1", *raw.version));
  }
  MetaProperties properties;
  std::optional<int32_t> node_id;
  if (raw.node_id) node_id = parse_number<int32_t>(*raw.node_id);
  if (!node_id || *node_id < 0) return std::unexpected("node.id is missing or invalid");
  properties.node_id = *node_id;
  if (!raw.cluster_id || raw.cluster_id->empty()) return std::unexpected("cluster.id is missing");
  properties.cluster_id = *raw.cluster_id;
  if (raw.directory_id) {
    std::optional<Uuid> id = Uuid::parse(*raw.directory_id);
    if (!id) return std::unexpected("directory.id is not a valid id");
    properties.directory_id = *id;
  }
  return properties;
}

}  // namespace pelton::storage
