// The settings of one consumer group: its group configs over the broker's defaults.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::consumer_group {

struct GroupSettings {
  int32_t session_timeout_ms = 0;
  int32_t heartbeat_interval_ms = 0;
  int32_t assignment_interval_ms = 0;
  bool offload_assignor = true;
};

GroupSettings settings_of(const CatalogSnapshot& catalog, std::string_view group_id);

}  // namespace pelton::broker::consumer_group
