// The responses of one shard that carried a throttle time, by API.
#pragma once

#include <cstdint>
#include <map>

#include "proto/messages/api.h"

namespace pelton::broker::quota {

struct ThrottleCount {
  uint64_t requests = 0;
  uint64_t ms = 0;
};
using ThrottleCounts = std::map<proto::ApiKey, ThrottleCount>;

}  // namespace pelton::broker::quota
