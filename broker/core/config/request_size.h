// The size limits of requests that follow from a tight memory limit. See docs/limits.md.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>

#include "broker/core/config/broker_config.h"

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

}  // namespace pelton::broker
