// The .rsm-manifest object: JSON that describes a segment and the parts of its .indexes object.
//
// The format is version 1 of Aiven's plug-in for Apache Kafka, which rejects members that it does not know.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "storage/object/object_store.h"
#include "storage/remote/remote_segment.h"

namespace pelton::storage {

// The .indexes object holds the indexes in this order.
enum class RemoteIndex : uint8_t { kOffset, kTimestamp, kProducerSnapshot, kLeaderEpoch, kTransaction };
inline constexpr size_t kRemoteIndexCount = 5;
inline constexpr uint64_t kMaxManifestBytes = 1 << 20;
inline constexpr uint64_t kMaxRemoteIndexBytes = 256 << 20;  // decode_manifest() refuses a larger index.

struct Manifest {
  RemotePartition partition;
  RemoteSegment segment;                                 // Its state and custom metadata are not stored.
  uint32_t chunk_size = 4 << 20;                         // The plug-in downloads the segment in pieces of this size.
  std::array<ObjectRange, kRemoteIndexCount> indexes{};  // A missing transaction index has length 0.

  [[nodiscard]] ObjectRange range_of(RemoteIndex index) const { return indexes[std::to_underlying(index)]; }
};

std::vector<uint8_t> encode_manifest(const Manifest& manifest);
// Refuses compressed and encrypted segments. Every error is kDamaged.
StoreResult<Manifest> decode_manifest(std::span<const uint8_t> bytes);
// Returns whether the error says that the plug-in has compressed or encrypted the segment, whose objects are intact.
bool is_transformed(const StoreError& error);

}  // namespace pelton::storage
