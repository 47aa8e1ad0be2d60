#include "storage/format/meta_properties.h"

#include <optional>

#include <fmt/format.h>

#include "reactor/base/java_properties.h"
#include "reactor/base/java_values.h"
#include "reactor/base/trim.h"

namespace pelton::storage {
namespace {

// Pelton writes the cluster id without escapes. In its files, a backslash neither continues the line nor starts an
// escape such as \t, so this function rewrites them in Java's syntax.
std::string in_java_syntax(std::string_view text) {
  if (!text.starts_with("#\ncluster.id=")) return std::string(text);
  std::string java;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size() && text[i + 1] != '\n') ++i;
    java.append(text[i] == '\\' ? 2 : 1, text[i]);
  }
  return java;
}

struct RawProperties {
  std::optional<std::string> version, node_id, broker_id, cluster_id, directory_id;
};

Result<RawProperties, std::string> read_raw_properties(std::string_view text) {
  auto properties = parse_java_properties(in_java_syntax(text));
  if (!properties)
    return std::unexpected(fmt::format("line {}: {}", properties.error().line, properties.error().reason));
  RawProperties raw;
  for (const JavaProperty& property : *properties) {
    std::string_view value = trim(property.value);
    if (property.key == "version") raw.version = value;
    if (property.key == "node.id") raw.node_id = value;
    if (property.key == "broker.id") raw.broker_id = value;
    if (property.key == "cluster.id") raw.cluster_id = value;
    if (property.key == "directory.id") raw.directory_id = value;
  }
  return raw;
}

}  // namespace

std::string format_meta_properties(const MetaProperties& properties) {
  return fmt::format("#\ncluster.id={}\ndirectory.id={}\nnode.id={}\nversion=1\n",
                     properties.cluster_id, properties.directory_id.to_string(), properties.node_id);
}

bool is_zookeeper_mode(std::string_view text) {
  RawProperties raw = read_raw_properties(text).value_or(RawProperties());
  return raw.version ? *raw.version == "0" : raw.broker_id.has_value();
}

Result<MetaProperties, std::string> parse_meta_properties(std::string_view text) {
  auto read = read_raw_properties(text);
  if (!read) return std::unexpected(read.error());
  const RawProperties& raw = *read;
  if (!raw.version) return std::unexpected("version is missing");
  if (parse_java_long(*raw.version).value_or(0) != 1) {
    return std::unexpected(fmt::format("version {} is not supported, only version 1", *raw.version));
  }
  MetaProperties properties;
  int64_t node_id = parse_java_long(raw.node_id.value_or("")).value_or(-1);
  if (node_id < 0 || node_id > INT32_MAX) return std::unexpected("node.id is missing or invalid");
  properties.node_id = static_cast<int32_t>(node_id);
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
