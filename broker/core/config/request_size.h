// The size limits of requests that follow from a tight memory limit. See docs/limits.md.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/resources.h"
#include "broker/core/config/shared_budgets.h"

namespace pelton::broker {

// A receive buffer grows by copying into one of twice the size, so a request briefly takes the next power of 2.
inline size_t peak_of_request(int32_t bytes) { return std::bit_ceil(static_cast<size_t>(bytes) + sizeof(int32_t)); }

// Each shard can receive one request beyond its budget. Together, these requests may take 1/4 of the memory.
inline int32_t default_request_size(const BrokerConfig& config, size_t memory, size_t shards) {
  constexpr int32_t kUnlimitedDefault = 100 << 20;
  int32_t bytes = kUnlimitedDefault;
  while (peak_of_request(bytes) * shards > memory / 4 && bytes / 2 > config.log_defaults.max_message_bytes) bytes /= 2;
  return bytes;
}

// Returns socket.request.max.bytes, except that more than 4 shards do not lower the result. Worker threads decompress
// large batches, and the memory limit already bounds their number.
inline size_t decompressed_request_size(const BrokerConfig& config) {
  int32_t bytes = config.socket_request_max_bytes;
  if (config.memory_bytes >= 0 && config.shards > static_cast<int>(kMaxEqualShares)) {
    static const std::string kKey = "socket.request.max.bytes";
    const auto memory = static_cast<size_t>(config.memory_bytes);
    if (is_derived(config, kKey)) bytes = std::max(bytes, default_request_size(config, memory, kMaxEqualShares));
  }
  return static_cast<size_t>(bytes);
}

}  // namespace pelton::broker
