#include "tools/cli/rules/retention_change.h"

#include <fmt/format.h>

#include <cstdint>
#include <string_view>
#include <utility>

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

}  // namespace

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

SettingValues default_deletion_warnings(SettingValues before, const SettingValues& changes) {
  constexpr std::string_view kPrefix = "log.";
  for (const auto& [name, unit_ms] : {std::pair("log.retention.minutes", 60'000), {"log.retention.hours", 3'600'000}}) {
    const auto count = parse_java_long(setting_value(before, name));
    if (!count || *count > INT32_MAX) continue;
    before.emplace("log.retention.ms", std::to_string(*count < 0 ? -1 : *count * unit_ms));
  }
  SettingValues warnings;
  for (const auto& [name, after] : changes) {
    const std::string old = setting_value(before, name);
    if (!name.starts_with(kPrefix) || !deletes_records(name.substr(kPrefix.size()), old, after)) continue;
    warnings[name] = deletion_warning("the topics that use this default", name, old, after);
  }
  return warnings;
}

}  // namespace pelton::cli
