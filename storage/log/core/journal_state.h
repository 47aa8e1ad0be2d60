// What a log keeps for the commit journal (journal.h).
#pragma once

#include <cstdint>

#include "storage/file/log_types.h"

namespace pelton::storage {

struct JournalState {
  LogPosition durable;         // The end of the newest entry whose write has completed.
  LogPosition staged;          // The end of the newest entry, which may still be in memory.
  int64_t goal = 0;            // The log is to become durable up to this offset, by either means.
  int64_t direct_until = 0;    // The log is not journaled until its synced end has reached this offset.
  int64_t gathered_until = 0;  // The unwritten batches below this offset wait for other shards.
  int64_t bulk_from = 0;       // The batches from this offset to the next one are from large requests.
  int64_t bulk_until = 0;
  uint64_t waiting_ns = 0;      // The log began to wait for room in the journal at this time, or 0.
  uint64_t busy_until_ns = 0;   // Its backlog has outgrown the journal recently, so only a smaller one is journaled.
  int32_t member = -1;          // The log's index among those that have live entries, or -1.
  bool writes_bulk = false;     // The last direct sync covered so much that the next write is not journaled either.
  bool queued_as_bulk = false;  // The log waits for its sync in DirectorySync::bulk.
};

// Returns the later position, or `synced` if both have the same offset.
inline LogPosition later_of(const LogPosition& synced, const LogPosition& journaled) {
  return journaled.offset > synced.offset ? journaled : synced;
}

}  // namespace pelton::storage
