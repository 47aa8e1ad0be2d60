#include "broker/coordinator/consumer/group_settings.h"

#include <optional>

#include "broker/core/config/config_value.h"
#include "broker/core/config/group_keys.h"

namespace pelton::broker::consumer_group {
namespace {

// An invalid value, which only another broker can have stored, counts as not set.
std::optional<ConfigValue> group_value(const ConfigTexts& texts, std::string_view name) {
  auto text = texts.find(name);
  if (text == texts.end()) return std::nullopt;
  auto value = parse_value(find_group_key(name)->rule, text->second);
  if (!value) return std::nullopt;
  return std::move(*value);
}

}  // namespace

GroupSettings settings_of(const CatalogSnapshot& catalog, std::string_view group_id) {
  const ConsumerGroupConfig& defaults = catalog.broker_config()->consumer_groups;
  GroupSettings settings{defaults.session_timeout_ms, defaults.heartbeat_interval_ms, defaults.assignment_interval_ms,
                         defaults.offload_assignor};
  const ConfigTexts* texts = catalog.find_config(ConfigResourceType::kGroup, group_id);
  if (texts == nullptr) return settings;
  auto read = [&](std::string_view name, int32_t& setting) {
    if (auto value = group_value(*texts, name)) setting = static_cast<int32_t>(value->number);
  };
  read("consumer.session.timeout.ms", settings.session_timeout_ms);
  read("consumer.heartbeat.interval.ms", settings.heartbeat_interval_ms);
  read("consumer.assignment.interval.ms", settings.assignment_interval_ms);
  if (auto value = group_value(*texts, "consumer.assignor.offload.enable")) settings.offload_assignor = value->flag;
  return settings;
}

}  // namespace pelton::broker::consumer_group
