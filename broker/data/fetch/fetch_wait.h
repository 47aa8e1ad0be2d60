// What a fetch waits for in one partition, and how far that has come. These functions run on the fetch's origin shard.
#pragma once

#include <cstddef>
#include <cstdint>

#include "reactor/base/uuid.h"
#include "storage/log/core/log.h"

namespace pelton::broker {

class FetchSubscription;
class Partition;

// How far a reader may see.
enum class ReadsTo : uint8_t { kHighWatermark, kLastStable, kLogEnd };
const storage::LogPosition& read_limit(Partition& partition, ReadsTo reader);
// Returns whether the replica's role allows a read.
bool serves_reads(const Partition& partition, bool leader_only);

// Everything that decides what a read of a partition returns, apart from its offset and its size.
struct PartitionReader {
  Uuid topic_id;
  int32_t index = 0;
  int32_t current_leader_epoch = -1;
  int32_t last_fetched_epoch = -1;
  int32_t follower = -1;
  int64_t follower_epoch = -1;
  ReadsTo reads_to = ReadsTo::kHighWatermark;
  bool leader_only = false;

  friend bool operator==(const PartitionReader&, const PartitionReader&) = default;
};
size_t hash_value(const PartitionReader& reader);

// What such a reader sees of the partition at one time.
struct PartitionView {
  bool serves = false;  // The other members are meaningless without it, and a read will tell why.
  storage::LogPosition limit;
  int64_t high_watermark = -1;
  int64_t last_stable_offset = -1;
  int64_t log_start_offset = -1;
  // A read at the limit passes every check and has no effect, except for a follower that reports other offsets.
  bool plain = false;
  bool tracks_follower = false;
  int64_t follower_end = -1;  // The leader has recorded these two for the follower, which is in the ISR.
  int64_t follower_log_start = -1;
};

struct FetchWait {
  int32_t max_bytes = 0;
  int64_t fetch_offset = 0;
  storage::LogPosition start;  // of the first unread batch
  FetchSubscription* subscription = nullptr;
  uint64_t version = 0;  // Older views may predate the read.
};

struct FetchProgress {
  uint64_t bytes = 0;          // between the start and the limit
  bool answer_now = false;     // more would not come of waiting
  bool segment_ended = false;  // because the log goes on in a newer segment: an answer has bytes of one segment
};

// Positions are subtracted; nothing is read.
FetchProgress progress_of(const FetchWait& wait);

}  // namespace pelton::broker
