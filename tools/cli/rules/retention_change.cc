#include "tools/cli/rules/retention_change.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "reactor/base/java_values.h"

namespace pelton::cli {
namespace {

std::string setting_value(const SettingValues& values, const std::string& name, const std::string& fallback = {}) {
  return values.contains(name) ? values.at(name) : fallback;
}

// A negative value means that there is no limit.
int64_t retention_limit(std::string_view text) {
  const int64_t limit = parse_java_long(text).value_or(-1);
  return limit < 0 ? INT64_MAX : limit;
}

// `name` is that of the topic's setting.
bool deletes_records(std::string_view name, std::string_view before, std::string_view after) {
  if (name == "retention.ms" || name == "retention.bytes") return retention_limit(after) < retention_limit(before);
  if (name == "remote.storage.enable") return parse_java_boolean(before) == true && parse_java_boolean(after) == false;
  auto adds = [&](std::string_view policy) { return after.contains(policy) && !before.contains(policy); };
  return name == "cleanup.policy" && (adds("delete") || adds("compact"));
}

std::string deletion_warning(std::string_view topics, const std::string& name, const std::string& before,
                             const std::string& after) {
  return fmt::format("{} changes {}to {}, so older records will be deleted from {}", name,
                     before.empty() ? "" : fmt::format("from {} ", before), after, topics);
}

// Only the retention time has spellings in other units.
std::string value_in_ms(const client::ConfigEntry& entry) {
  const int64_t unit_ms = entry.name == "log.retention.hours"     ? 3'600'000
                          : entry.name == "log.retention.minutes" ? 60'000
                                                                  : 1;
  const auto count = parse_java_long(entry.value.value_or(""));
  if (unit_ms == 1 || !count || *count > INT32_MAX) return entry.value.value_or("");
  return std::to_string(*count < 0 ? -1 : *count * unit_ms);
}

}  // namespace

bool can_delete_records(std::string_view name) {
  return name == "retention.ms" || name == "retention.bytes" || name == "cleanup.policy" ||
         name == "remote.storage.enable";
}

SettingValues values_after(const client::ConfigSynonyms& synonyms, client::ConfigSource level,
                           const client::ConfigChanges& changes) {
  SettingValues values;
  for (const auto& [name, value] : changes) {
    if (value) values[name] = *value;
  }
  for (const auto& [name, entries] : synonyms) {
    if (!can_delete_records(
            std::string_view(name).substr(name.starts_with(kDefaultPrefix) ? kDefaultPrefix.size() : 0)))
      continue;
    // The sources are numbered in order of precedence. A change of the defaults ignores one broker's own values.
    const auto first = std::ranges::find_if(entries, [&](const client::ConfigEntry& entry) {
      return entry.value && (entry.source > level || (entry.source == level && !changes.contains(entry.name)));
    });
    if (first != entries.end()) values.emplace(name, value_in_ms(*first));
  }
  // Brokers list these as synonyms only while log.retention.ms is set.
  for (const char* name : {"log.retention.minutes", "log.retention.hours"}) {
    const auto found = synonyms.find(name);
    if (found != synonyms.end() && !found->second.empty() && found->second.front().value)
      values.emplace("log.retention.ms", value_in_ms(found->second.front()));
  }
  return values;
}

SettingValues topic_deletion_warnings(const std::string& topic, const SettingValues& before,
                                      const SettingValues& changes) {
  const std::string policy =
      setting_value(changes, "cleanup.policy", setting_value(before, "cleanup.policy", "delete"));
  SettingValues warnings;
  for (const auto& [name, after] : changes) {
    if (name.starts_with("retention.") && !policy.contains("delete")) continue;
    const std::string old = setting_value(before, name);
    if (deletes_records(name, old, after)) warnings[name] = deletion_warning("topic '" + topic + "'", name, old, after);
  }
  return warnings;
}

SettingValues default_deletion_warnings(const SettingValues& before, const SettingValues& changes) {
  SettingValues warnings;
  for (const auto& [name, after] : changes) {
    const std::string old = setting_value(before, name);
    if (!name.starts_with(kDefaultPrefix) || !deletes_records(name.substr(kDefaultPrefix.size()), old, after)) continue;
    warnings[name] = deletion_warning("the topics that use this default", name, old, after);
  }
  return warnings;
}

NewDeletion new_deletion(const SettingValues& before, const SettingValues& after) {
  auto has_policy = [](const SettingValues& values, std::string_view policy) {
    return setting_value(values, "cleanup.policy", "delete").contains(policy);
  };
  auto lowered = [&](const std::string& name) -> std::optional<int64_t> {
    auto limit = [&](const SettingValues& values) {
      return has_policy(values, "delete") ? retention_limit(setting_value(values, name)) : INT64_MAX;
    };
    return limit(after) < limit(before) ? std::optional(limit(after)) : std::nullopt;
  };
  const std::string remote = "remote.storage.enable";
  return {
      .max_age_ms = lowered("retention.ms"),
      .max_bytes = lowered("retention.bytes"),
      .compacts = has_policy(after, "compact") && !has_policy(before, "compact"),
      .drops_remote = deletes_records(remote, setting_value(before, remote), setting_value(after, remote, "false"))};
}

}  // namespace pelton::cli
