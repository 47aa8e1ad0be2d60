// The settings of one share group or streams group: its group configs over the broker's defaults.
//
// The functions are pure. Each call parses the group's configs, so a hot path keeps the result until the next catalog.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/config_layers.h"
#include "broker/core/config/config_value.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker {

// An invalid value, which only another broker can have stored, counts as not set.
std::optional<ConfigValue> group_value(const ConfigTexts& texts, std::string_view name);

struct ShareSettings {
  int32_t session_timeout_ms = 0;
  int32_t heartbeat_interval_ms = 0;
  int32_t assignment_interval_ms = 0;
  int32_t lock_duration_ms = 0;
  int32_t delivery_count_limit = 0;
  int32_t max_record_locks = 0;
  bool offload_assignor = true;
  bool read_committed = false;
  bool allow_renew = true;
  bool copy_dead_letters = false;
  std::string offset_reset = "latest";  // It may also be "earliest" or "by_duration:" with an ISO 8601 duration.
  std::string dead_letter_topic;        // It is empty if the group has none, or if share.version is below 2.
};

struct StreamsSettings {
  int32_t session_timeout_ms = 0;
  int32_t heartbeat_interval_ms = 0;
  int32_t assignment_interval_ms = 0;
  int32_t initial_rebalance_delay_ms = 0;
  int32_t task_offset_interval_ms = 0;
  int32_t standby_replicas = 0;
  int64_t acceptable_recovery_lag = 0;
  bool offload_assignor = true;
  std::vector<std::string> rack_aware_tags;
};

bool share_groups_enabled(const CatalogSnapshot& catalog);
bool streams_groups_enabled(const CatalogSnapshot& catalog);
ShareSettings share_settings(const CatalogSnapshot& catalog, std::string_view group_id);
StreamsSettings streams_settings(const CatalogSnapshot& catalog, std::string_view group_id);

}  // namespace pelton::broker
