#include "broker/core/metadata/group_settings.h"

#include <type_traits>
#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/config/group_keys.h"
#include "broker/core/config/stored_values.h"
#include "broker/core/metadata/well_known.h"

namespace pelton::broker {
namespace {

template <class Setting>
void read_group_setting(const ConfigTexts& texts, std::string_view name, Setting& setting) {
  auto value = group_value(texts, name);
  if (!value) return;
  if constexpr (std::is_same_v<Setting, bool>) {
    setting = value->flag;
  } else if constexpr (std::is_integral_v<Setting>) {
    setting = static_cast<Setting>(value->number);
  } else if constexpr (std::is_same_v<Setting, std::string>) {
    setting = std::move(value->text);
  } else {
    setting = std::move(value->list);
  }
}

}  // namespace

std::optional<ConfigValue> group_value(const ConfigTexts& texts, std::string_view name) {
  auto text = texts.find(name);
  if (text == texts.end()) return std::nullopt;
  return read_stored_value(*find_group_key(name), text->second);
}

bool share_groups_enabled(const CatalogSnapshot& catalog) { return catalog.feature_level(kShareVersionFeature) >= 1; }

bool streams_groups_enabled(const CatalogSnapshot& catalog) {
  return catalog.broker_config()->streams_groups.enabled && catalog.feature_level(kStreamsVersionFeature) >= 1;
}

ShareSettings share_settings(const CatalogSnapshot& catalog, std::string_view group_id) {
  const ShareGroupConfig& defaults = catalog.broker_config()->share_groups;
  ShareSettings settings{.session_timeout_ms = defaults.session_timeout_ms,
                         .heartbeat_interval_ms = defaults.heartbeat_interval_ms,
                         .assignment_interval_ms = defaults.assignment_interval_ms,
                         .lock_duration_ms = defaults.lock_duration_ms,
                         .delivery_count_limit = defaults.delivery_count_limit,
                         .max_record_locks = defaults.max_record_locks,
                         .offload_assignor = defaults.offload_assignor};
  const ConfigTexts* texts = catalog.find_config(ConfigResourceType::kGroup, group_id);
  if (texts == nullptr) return settings;
  read_group_setting(*texts, "share.session.timeout.ms", settings.session_timeout_ms);
  read_group_setting(*texts, "share.heartbeat.interval.ms", settings.heartbeat_interval_ms);
  read_group_setting(*texts, "share.assignment.interval.ms", settings.assignment_interval_ms);
  read_group_setting(*texts, "share.record.lock.duration.ms", settings.lock_duration_ms);
  read_group_setting(*texts, "share.delivery.count.limit", settings.delivery_count_limit);
  read_group_setting(*texts, "share.partition.max.record.locks", settings.max_record_locks);
  read_group_setting(*texts, "share.assignor.offload.enable", settings.offload_assignor);
  read_group_setting(*texts, "share.renew.acknowledge.enable", settings.allow_renew);
  read_group_setting(*texts, "share.auto.offset.reset", settings.offset_reset);
  read_group_setting(*texts, "errors.deadletterqueue.copy.record.enable", settings.copy_dead_letters);
  if (catalog.feature_level(kShareVersionFeature) >= 2)
    read_group_setting(*texts, "errors.deadletterqueue.topic.name", settings.dead_letter_topic);
  if (auto level = group_value(*texts, "share.isolation.level"))
    settings.read_committed = ascii_lowercase(level->text) == "read_committed";
  return settings;
}

StreamsSettings streams_settings(const CatalogSnapshot& catalog, std::string_view group_id) {
  const StreamsGroupConfig& defaults = catalog.broker_config()->streams_groups;
  StreamsSettings settings{.session_timeout_ms = defaults.session_timeout_ms,
                           .heartbeat_interval_ms = defaults.heartbeat_interval_ms,
                           .assignment_interval_ms = defaults.assignment_interval_ms,
                           .initial_rebalance_delay_ms = defaults.initial_rebalance_delay_ms,
                           .task_offset_interval_ms = defaults.task_offset_interval_ms,
                           .standby_replicas = defaults.standby_replicas,
                           .acceptable_recovery_lag = defaults.acceptable_recovery_lag,
                           .offload_assignor = defaults.offload_assignor,
                           .rack_aware_tags = defaults.rack_aware_tags};
  const ConfigTexts* texts = catalog.find_config(ConfigResourceType::kGroup, group_id);
  if (texts == nullptr) return settings;
  read_group_setting(*texts, "streams.session.timeout.ms", settings.session_timeout_ms);
  read_group_setting(*texts, "streams.heartbeat.interval.ms", settings.heartbeat_interval_ms);
  read_group_setting(*texts, "streams.assignment.interval.ms", settings.assignment_interval_ms);
  read_group_setting(*texts, "streams.initial.rebalance.delay.ms", settings.initial_rebalance_delay_ms);
  read_group_setting(*texts, "streams.task.offset.interval.ms", settings.task_offset_interval_ms);
  read_group_setting(*texts, "streams.num.standby.replicas", settings.standby_replicas);
  read_group_setting(*texts, "streams.acceptable.recovery.lag", settings.acceptable_recovery_lag);
  read_group_setting(*texts, "streams.assignor.offload.enable", settings.offload_assignor);
  read_group_setting(*texts, "streams.rack.aware.assignment.tags", settings.rack_aware_tags);
  return settings;
}

}  // namespace pelton::broker
