// Finds the changes of settings that make brokers delete records.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "pelton/admin.h"

namespace pelton::cli {

using SettingValues = std::map<std::string, std::string>;

// A broker's default for a topic's setting has this prefix.
inline constexpr std::string_view kDefaultPrefix = "log.";

// Returns whether some change of this setting of a topic deletes records. Local retention deletes none, because a
// segment stays on the disk until it is in the object store.
bool can_delete_records(std::string_view name);

// Returns the values that are in force once `changes` have been made at `level`.
SettingValues values_after(const client::ConfigSynonyms& synonyms, client::ConfigSource level,
                           const client::ConfigChanges& changes);

// Both functions take the values in force and the new ones, and return a warning for each such change, by the name of
// its setting. A limit that is missing from `before` counts as unlimited.
SettingValues topic_deletion_warnings(const std::string& topic, const SettingValues& before,
                                      const SettingValues& changes);
SettingValues default_deletion_warnings(const SettingValues& before, const SettingValues& changes);

// The rules of deletion that a change introduces or tightens for a topic.
struct NewDeletion {
  std::optional<int64_t> max_age_ms;
  std::optional<int64_t> max_bytes;
  bool compacts = false;
  bool drops_remote = false;

  auto operator<=>(const NewDeletion&) const = default;
};
NewDeletion new_deletion(const SettingValues& before, const SettingValues& after);

}  // namespace pelton::cli
