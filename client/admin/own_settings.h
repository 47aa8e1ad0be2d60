// Selects the settings that are set on a topic itself. pelton-cli uses it too, for the results of visit_configs().
#pragma once

#include <map>
#include <string>
#include <vector>

#include "pelton/admin.h"

namespace pelton::client::detail {

inline std::map<std::string, std::string> own_topic_settings(const std::vector<ConfigEntry>& entries) {
  std::map<std::string, std::string> values;
  for (const ConfigEntry& entry : entries) {
    if (entry.source == ConfigSource::kTopic) values.emplace(entry.name, entry.value.value_or(""));
  }
  return values;
}

}  // namespace pelton::client::detail
