// The limit on the cached chunks that unsent responses keep from being evicted.
#pragma once

#include <cstddef>
#include <cstdint>

namespace pelton::broker {

// These amounts include the chunk that a response wants to pin.
struct PinnedChunks {
  size_t shard_chunks = 0;
  uint64_t shard_bytes = 0;
  uint64_t broker_bytes = 0;
};

// Responses may pin half of the cache. A shard exceeds its equal share, or one chunk, only within the first quarter, so
// clients that do not read leave the second quarter to other shards.
inline bool within_pin_limit(const PinnedChunks& pinned, uint64_t cache_bytes, size_t shards) {
  const bool within_share = pinned.shard_chunks == 1 || pinned.shard_bytes <= cache_bytes / 2 / shards;
  return pinned.broker_bytes <= cache_bytes / (within_share ? 2 : 4);
}

}  // namespace pelton::broker
