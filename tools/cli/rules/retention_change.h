// Finds the changes of settings that make brokers delete records.
#pragma once

#include <map>
#include <string>

namespace pelton::cli {

using SettingValues = std::map<std::string, std::string>;

// Both functions take the values in force and the new ones, and return a warning for each such change, by the name of
// its setting. A limit that is missing from `before` counts as unlimited.
SettingValues topic_deletion_warnings(const std::string& topic, const SettingValues& before,
                                      const SettingValues& changes);
SettingValues default_deletion_warnings(SettingValues before, const SettingValues& changes);

}  // namespace pelton::cli
