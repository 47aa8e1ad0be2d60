// FetchWait: what a fetch waits for in one partition, and how far that has come.
//
// Owner shard: the partition's.
#pragma once

#include <cstdint>

#include "reactor/base/uuid.h"
#include "storage/log/log.h"

namespace pelton::broker {

struct BrokerShard;
class Partition;
struct PartitionWatch;

// How far a reader may see.
enum class ReadsTo : uint8_t { kHighWatermark, kLastStable, kLogEnd };
const storage::LogPosition& read_limit(Partition& partition, ReadsTo reader);
// Told when that moves.
void watch_limit(Partition& partition, ReadsTo reader, PartitionWatch& watch);
// Returns whether the replica's role allows a read.
bool serves_reads(const Partition& partition, bool leader_only);

struct FetchWait {
  Uuid topic_id;
  int32_t index = 0;
  int32_t max_bytes = 0;
  int64_t fetch_offset = 0;
  storage::LogPosition start;  // of the first unread batch
  ReadsTo reads_to = ReadsTo::kHighWatermark;
  bool leader_only = false;
  int32_t current_leader_epoch = -1;
};

struct FetchProgress {
  uint64_t bytes = 0;          // between the start and the limit
  bool answer_now = false;     // more would not come of waiting
  bool segment_ended = false;  // because the log goes on in a newer segment: an answer has bytes of one segment
};

// Positions are subtracted; nothing is read.
FetchProgress progress_of(const BrokerShard& here, const FetchWait& wait);

}  // namespace pelton::broker
