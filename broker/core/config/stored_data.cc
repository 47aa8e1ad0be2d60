#include "broker/core/config/stored_data.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "broker/core/config/config_value.h"
#include "broker/core/config/file_text.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/log_dir_paths.h"
#include "broker/core/config/placeholders.h"
#include "reactor/base/printable.h"
#include "storage/format/meta_properties.h"

namespace pelton::broker {
namespace {

bool has_entry(const std::string& directory, std::string_view name) {
  std::error_code ignored;
  return std::filesystem::exists(std::filesystem::path(directory) / name, ignored);
}

bool holds_metadata_log(const std::string& directory) { return has_entry(directory, "__cluster_metadata-0"); }

bool holds_data(const std::string& directory) {
  return has_entry(directory, storage::kMetaPropertiesFile) || holds_metadata_log(directory);
}

// A damaged file is reported later, when the directory is opened.
std::optional<storage::MetaProperties> read_identity(const std::string& directory) {
  constexpr std::streamsize kMaxBytes = 65'536;
  std::ifstream file(std::filesystem::path(directory) / storage::kMetaPropertiesFile, std::ios::binary);
  std::string text(kMaxBytes, '\0');
  file.read(text.data(), kMaxBytes);
  text.resize(static_cast<size_t>(file.gcount()));
  auto parsed = storage::parse_meta_properties(text);
  return parsed ? std::optional(*parsed) : std::nullopt;
}

// The settings that determine where data is stored, and under which ids. A default has an empty place.
struct DataLocation {
  explicit DataLocation(const Settings& settings)
      : log_dirs(first_of(settings, "log.dirs", "log.dir")),
        metadata_dir(first_of(settings, "metadata.log.dir", "metadata.log.dir")),
        node_id(first_of(settings, "node.id", "broker.id")),
        cluster_id(first_of(settings, kClusterIdKey, kClusterIdKey)),
        directories(split_list(log_dirs.value)) {
    if (node_id.value.starts_with('-')) node_id = first_of({}, "node.id", "node.id");
    if (!metadata_dir.value.empty() && !uses(metadata_dir.value)) directories.push_back(metadata_dir.value);
  }

  static Setting first_of(const Settings& settings, std::string_view key, std::string_view weaker_key) {
    for (std::string_view name : {key, weaker_key}) {
      if (const Setting* setting = find_setting(settings, name)) return *setting;
    }
    auto fallback = find_broker_key(key)->default_value;
    if (!fallback) fallback = find_broker_key(weaker_key)->default_value;
    return {.key = std::string(key), .value = std::string(fallback.value_or("")), .place = {}};
  }

  bool uses(const std::string& directory) const {
    return std::ranges::count(directories, real_directory(directory), real_directory) > 0;
  }
  const std::string& metadata_directory() const {
    return metadata_dir.value.empty() ? directories.front() : metadata_dir.value;
  }
  const Setting& setting_of(const std::string& directory) const {
    return std::ranges::count(split_list(log_dirs.value), directory) > 0 ? log_dirs : metadata_dir;
  }

  Setting log_dirs;
  Setting metadata_dir;
  Setting node_id;
  Setting cluster_id;
  std::vector<std::string> directories;  // The log directories, followed by a separate metadata directory.
};

std::string about(const Setting& setting, std::string_view why) {
  return fmt::format("{}{}{}={}: {}", setting.place, setting.place.empty() ? "" : ": ", setting.key, setting.value,
                     why);
}

void check_placeholder(const Setting& setting, std::string_view placeholder, const std::string& directory,
                       ConfigFindings& findings) {
  if (placeholder.empty()) return;
  if (holds_data(directory)) {
    findings.notices.push_back(
        about(setting, fmt::format("{} is used literally, because {} already holds data", placeholder, directory)));
  } else {
    findings.errors.push_back(
        about(setting, fmt::format("{} would be used literally: placeholders are not expanded, and quotes and trailing "
                                   "comments are part of the value; write the plain value",
                                   placeholder)));
  }
}

// Returns the directories with data that the configuration does not use, but that another reading of it names.
std::vector<std::string> stranded_directories(const DataLocation& now, const DataLocation& literal) {
  std::vector<std::string> candidates = literal.directories;
  for (const std::string& directory : now.directories) {
    candidates.push_back(latin1_to_utf8(directory));
    if (std::optional<std::string> bytes = utf8_to_latin1(directory)) candidates.push_back(*bytes);
  }
  std::vector<std::string> stranded;
  for (const std::string& candidate : candidates) {
    if (now.uses(candidate) || !holds_data(candidate) || std::ranges::count(stranded, candidate) > 0) continue;
    stranded.push_back(candidate);
  }
  return stranded;
}

void report_stranded(const DataLocation& now, const std::vector<std::string>& stranded, ConfigFindings& findings) {
  constexpr std::string_view kCause = "an earlier Pelton version or Apache Kafka read this configuration differently";
  std::vector<std::string> unused = now.directories;
  std::erase_if(unused, holds_data);
  for (size_t i = 0; i < stranded.size(); ++i) {
    const std::string& old = stranded[i];
    if (i >= unused.size()) {
      findings.notices.push_back(
          about(now.log_dirs, fmt::format("{} also holds data, which is not served: {}", old, kCause)));
      continue;
    }
    const Setting& setting = now.setting_of(unused[i]);
    // A name that is not printable cannot be copied from the message into a file.
    std::string alternative = printable(old) == old ? fmt::format(", or name {} in {} instead", old, setting.key) : "";
    findings.errors.push_back(about(
        setting, fmt::format("{0} holds no data, but {1} does: {2}. To keep the data, move the contents of {1} into "
                             "{0}{3}. To start without the data, move {1} elsewhere",
                             unused[i], old, kCause, alternative)));
  }
}

void check_metadata_directory(const DataLocation& now, const DataLocation& literal, ConfigFindings& findings) {
  const std::string& old = literal.metadata_directory();
  if (!now.uses(old) || !holds_metadata_log(old) || holds_metadata_log(now.metadata_directory())) return;
  findings.errors.push_back(
      about(now.metadata_dir.value.empty() ? now.log_dirs : now.metadata_dir,
            fmt::format("the metadata log is not in {0} but in {1}, because an earlier Pelton version ignored this "
                        "setting; set metadata.log.dir={1}",
                        now.metadata_directory(), old)));
}

void check_id(const Setting& now, const Setting& literal, std::string_view stored, const std::string& directory,
              ConfigFindings& findings) {
  if (now.value.empty() || now.value == literal.value || now.value == stored) return;
  findings.errors.push_back(about(
      now, fmt::format("the data in {0} was stored with {1}={2}, and an earlier Pelton version ignored this setting; "
                       "set {1}={2} to keep the data",
                       directory, now.key, stored)));
}

void check_ids(const DataLocation& now, const DataLocation& literal, const std::vector<std::string>& stranded,
               ConfigFindings& findings) {
  for (const auto* group : {&now.directories, &stranded}) {
    for (const std::string& directory : *group) {
      std::optional<storage::MetaProperties> stored = read_identity(directory);
      if (!stored) continue;
      check_id(now.node_id, literal.node_id, std::to_string(stored->node_id), directory, findings);
      check_id(now.cluster_id, literal.cluster_id, stored->cluster_id, directory, findings);
      return;
    }
  }
}

// The second variable is that of Bitnami's image.
std::optional<Setting> find_cluster_id_variable(const std::vector<std::string>& environment) {
  for (const std::string name : {"KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"}) {
    for (std::string_view variable : environment) {
      if (!variable.starts_with(name + "=")) continue;
      const std::string_view id = trimmed(variable.substr(name.size() + 1));
      if (!id.empty()) return Setting{std::string(kClusterIdKey), std::string(id), name, SettingSource::kEnvironment};
    }
  }
  return std::nullopt;
}

}  // namespace

void adopt_cluster_id_variable(const std::vector<std::string>& environment, Settings& settings,
                               ConfigFindings& findings) {
  const std::optional<Setting> variable = find_cluster_id_variable(environment);
  if (!variable) return;
  auto ignore_for = [&](std::string_view origin, std::string_view id) {
    if (id == variable->value) return;
    findings.notices.push_back(fmt::format("{}={} is ignored, because {} has the cluster id {}", variable->place,
                                           variable->value, origin, id));
  };
  const DataLocation now(settings);
  if (!now.cluster_id.value.empty()) return ignore_for(now.cluster_id.place, now.cluster_id.value);
  for (const std::string& directory : now.directories) {
    if (auto stored = read_identity(directory)) return ignore_for(directory, stored->cluster_id);
  }
  if (std::ranges::none_of(now.directories, holds_data)) settings.insert_or_assign(variable->key, *variable);
}

void check_stored_data(const ConfigSources& sources, const MergedSettings& merged, ConfigFindings& findings) {
  DataLocation now(merged.settings);
  DataLocation literal(literal_settings(sources));
  if (now.directories.empty()) return;  // The key's own rule reports an empty list.
  if (literal.directories.empty()) literal = now;
  if (merged.file_rejected) {
    // A corrected file no longer reveals where the misread file led.
    if (std::ranges::none_of(literal.directories, holds_data)) return;
    findings.errors.push_back(
        fmt::format("{}: an earlier Pelton version would have used this file with log.dirs={} and node.id={}, and "
                    "there is data in that place; to keep the data, use these values in the corrected file",
                    sources.file_name, literal.log_dirs.value, literal.node_id.value));
    return;
  }
  for (const std::string& directory : now.directories) {
    check_placeholder(now.setting_of(directory), find_path_placeholder(directory), directory, findings);
  }
  check_placeholder(now.cluster_id, find_placeholder(now.cluster_id.value), now.metadata_directory(), findings);
  std::vector<std::string> stranded = stranded_directories(now, literal);
  report_stranded(now, stranded, findings);
  check_metadata_directory(now, literal, findings);
  check_ids(now, literal, stranded, findings);
}

}  // namespace pelton::broker
