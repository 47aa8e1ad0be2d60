// MetadataSnapshot is the result of replaying one partition of __remote_log_metadata up to the end of a batch.
//
// Its file holds a version, the id of that topic, the batch, a section for each tiered partition, and a CRC-32C. A
// section has the state and the first record of each remaining segment, behind a length that lets readers skip them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/bytes.h"
#include "storage/remote/remote_record.h"
#include "storage/remote/remote_segments.h"

namespace pelton::storage {

// A partition with fewer records than this has no snapshot, because one read replays them.
inline constexpr int64_t kMinSnapshotRecords = 100;

// The checksum covers a random segment id and a time, so two logs that have the same batch agree up to its end.
struct MetadataBatchId {
  int64_t base_offset = 0;
  int64_t next_offset = 0;
  int32_t leader_epoch = -1;
  uint32_t crc = 0;

  friend bool operator==(const MetadataBatchId&, const MetadataBatchId&) = default;
};

struct MetadataSnapshot {
  using Key = std::pair<Uuid, int32_t>;  // These are the topic id and the index of a tiered partition.
  using Filter = std::function<bool(const Key&)>;
  struct Section {
    std::string topic;
    int64_t first_offset = 0;
    int64_t next_offset = 0;       // It follows the partition's last record.
    int32_t skipped_segments = 0;  // The decoder has omitted this many segments.
    RemoteSegments segments;
  };

  void apply(int64_t offset, const RemoteRecord& record);
  // Returns the offset from which a newer snapshot pays off. The distance grows with the size, so the cost for each
  // record is constant.
  [[nodiscard]] int64_t due_offset() const;

  Uuid topic_id;
  MetadataBatchId last_batch;
  std::map<Key, Section> sections;
};

// No section may have skipped segments.
std::vector<uint8_t> encode_metadata_snapshot(const MetadataSnapshot& snapshot);
// Decodes the segments of the partitions that `wanted` accepts. Returns nothing for damage or another version.
std::optional<MetadataSnapshot> decode_metadata_snapshot(Bytes bytes, const MetadataSnapshot::Filter& wanted);

}  // namespace pelton::storage
