// What share delivery reports to monitoring. Each shard has one instance, which only that shard reads and writes.
#pragma once

#include <cstdint>

namespace pelton::broker::share {

// The counts of records are counts of offsets, so they include transaction markers and offsets removed by compaction.
struct ShareCounters {
  uint64_t records_delivered = 0;  // Every delivery attempt counts.
  uint64_t records_accepted = 0;
  uint64_t records_released = 0;  // A member has released them, or its session has ended.
  uint64_t records_rejected = 0;
  uint64_t records_archived = 0;  // They have reached the delivery limit.
  uint64_t expired_locks = 0;
  uint64_t dead_letters = 0;
  uint64_t failed_state_writes = 0;
  // These two are gauges.
  uint64_t sessions = 0;
  uint64_t share_partitions = 0;
};

}  // namespace pelton::broker::share
