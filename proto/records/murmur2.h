// The hash with which Apache Kafka maps a record's key to a partition.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pelton::proto {

inline int32_t murmur2(std::string_view key) {
  constexpr uint32_t kMultiplier = 0x5bd1e995;
  auto byte = [&](size_t at) { return uint32_t{static_cast<uint8_t>(key[at])}; };
  uint32_t hash = 0x9747b28c ^ static_cast<uint32_t>(key.size());
  size_t at = 0;
  for (; at + 4 <= key.size(); at += 4) {
    uint32_t word = (byte(at) | byte(at + 1) << 8 | byte(at + 2) << 16 | byte(at + 3) << 24) * kMultiplier;
    hash = (hash * kMultiplier) ^ ((word ^ (word >> 24)) * kMultiplier);
  }
  if (at < key.size()) {
    for (int shift = 0; at < key.size(); ++at, shift += 8) hash ^= byte(at) << shift;
    hash *= kMultiplier;
  }
  hash = (hash ^ (hash >> 13)) * kMultiplier;
  return static_cast<int32_t>(hash ^ (hash >> 15));
}

}  // namespace pelton::proto
