#include "broker/core/config/stored_values.h"

#include <fmt/format.h>

#include <utility>

#include "broker/core/config/client_metrics_keys.h"
#include "broker/core/config/group_keys.h"
#include "broker/core/config/topic_keys.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

constexpr std::pair<std::string_view, std::string_view> kSafeValues[] = {
    {"cleanup.policy", ""},
    {"delete.retention.ms", key_words::kForever},
    {"flush.messages", "1"},
    {"log.cleaner.delete.retention.ms", key_words::kForever},
    {"log.cleaner.min.compaction.lag.ms", key_words::kForever},
    {"log.cleanup.policy", ""},
    {"log.flush.interval.messages", "1"},
    {"log.retention.bytes", "-1"},
    {"log.retention.ms", "-1"},
    {"min.compaction.lag.ms", key_words::kForever},
    {"retention.bytes", "-1"},
    {"retention.ms", "-1"},
    {"share.auto.offset.reset", "earliest"},
    {"share.delivery.count.limit", "25"},  // No broker allows a higher limit.
    {"share.isolation.level", "read_committed"},
};

}  // namespace

std::optional<std::string_view> safe_value_of(std::string_view key) {
  for (const auto& [name, value] : kSafeValues) {
    if (name == key) return value;
  }
  return std::nullopt;
}

std::optional<ConfigValue> read_stored_value(const ConfigKey& key, std::string_view text) {
  if (auto value = parse_value(key.rule, text)) return std::move(*value);
  if (auto safe = safe_value_of(key.name)) return *parse_value(key.rule, *safe);
  return std::nullopt;
}

std::optional<std::string> stored_value_warning(const ConfigResource& resource, std::string_view name,
                                                std::string_view text) {
  auto check = [&](std::string_view kind, const ConfigKey* key) -> std::optional<std::string> {
    if (key == nullptr) {
      return fmt::format("{} {}: the stored key {} is unknown and has no effect", kind, printable(resource.second),
                         printable(name));
    }
    const auto value = parse_value(key->rule, text);
    if (value) return std::nullopt;
    const auto safe = safe_value_of(name);
    return fmt::format(
        "{} {}: cannot read the stored value {}={}: {}; {} applies until you correct it with 'pelton-cli config set'",
        kind, printable(resource.second), name, printable(text.substr(0, 100)), value.error(),
        safe ? fmt::format("the safe value \"{}\"", *safe) : "the default");
  };
  if (resource.first == ConfigResourceType::kTopic) return check("Topic", find_topic_key(name));
  if (resource.first == ConfigResourceType::kGroup) return check("Group", find_group_key(name));
  if (resource.first == ConfigResourceType::kClientMetrics)
    return check("Client metrics subscription", find_client_metrics_key(name));
  return std::nullopt;
}

}  // namespace pelton::broker
