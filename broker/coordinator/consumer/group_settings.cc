#include "broker/coordinator/consumer/group_settings.h"

#include "broker/core/metadata/group_settings.h"

namespace pelton::broker::consumer_group {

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
