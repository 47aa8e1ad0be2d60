// Merges the properties file, the environment and the --override arguments into one setting for each key.
// The functions are pure.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/load_config.h"
#include "broker/core/config/properties.h"

namespace pelton::broker {

using Settings = std::map<std::string, Setting, std::less<>>;

// The messages of a configuration check. Any error prevents startup; notices are logged as warnings.
struct ConfigFindings {
  std::vector<std::string> errors;
  std::vector<std::string> notices;
};

struct MergedSettings {
  Settings settings;
  bool file_rejected = false;  // The file could not be decoded, so `settings` lacks its keys.
};

// The variable CLUSTER_ID is returned as a setting with this key.
inline constexpr std::string_view kClusterIdKey = "pelton.cluster.id";

// Applies the precedence of the sources, and gives each known key its standard spelling.
MergedSettings merge_settings(const ConfigSources& sources, ConfigFindings& findings);

// Returns the settings as commit 0ab409d read them: the file as raw bytes, keys only in their exact spelling, and
// no KAFKA_CFG_ prefix. That version may have stored data under these settings.
Settings literal_settings(const ConfigSources& sources);

// Returns the key that a name such as LOG.DIRS, log_dirs or KAFKA_LOG_DIRS represents, whether or not that key exists.
std::string standard_spelling(std::string_view name);

// Returns null if the key is not set.
const Setting* find_setting(const Settings& settings, std::string_view key);

}  // namespace pelton::broker
