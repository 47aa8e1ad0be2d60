// What a log keeps for the commit journal (journal.h).
#pragma once

#include <cstdint>

#include "storage/file/log_types.h"

namespace pelton::storage {

// What CommitMeter knows of a log's share of its disk's load.
struct RecentLoad {
  uint64_t period_ns = 0;  // The log has got `bytes` since this time.
  uint64_t bytes = 0;
  uint64_t medium_until_ns = 0;
  uint64_t large_until_ns = 0;
  bool has_bulk = false;  // Some of those bytes are from large requests, or from a leader.
};

struct JournalState {
  LogPosition durable;         // The end of the newest entry whose write has completed.
  LogPosition staged;          // The end of the newest entry, which may still be in memory.
  int64_t goal = 0;            // The log is to become durable up to this offset, by either means.
  int64_t direct_until = 0;    // The log is not journaled until its synced end has reached this offset.
  int64_t gathered_until = 0;  // The unwritten batches below this offset wait for other shards.
  int64_t bulk_from = 0;       // The batches from this offset to the next one are from large requests.
  int64_t bulk_until = 0;
  uint64_t waiting_ns = 0;      // The log began to wait for room in the journal at this time, or 0.
  int32_t member = -1;          // The log's index among those that have live entries, or -1.
  bool queued_as_bulk = false;  // The log waits for its sync in DirectorySync::bulk.
  RecentLoad load;
};

// Returns the later position, or `synced` if both have the same offset.
inline LogPosition later_of(const LogPosition& synced, const LogPosition& journaled) {
  return journaled.offset > synced.offset ? journaled : synced;
}

}  // namespace pelton::storage
