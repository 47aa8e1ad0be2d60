// The part of a log that has offsets but is not in its files yet: batches, and the rolls between them.
//
// The order is: the write in flight, then the batches and the roll of each QueuedRoll, then `newest`. The bytes of the
// batches belong to the callers of Log::append. Only a log with such work, or with a job in flight, has this state.
#pragma once

#include <sys/uio.h>

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "reactor/base/intrusive_list.h"
#include "reactor/base/result.h"
#include "storage/log/core/log.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

struct DeferredWrite;  // append_workers.h
struct LogFiles;       // append_jobs.cc

// Consecutive batches of one segment, which are written together.
struct PendingWrite {
  bool empty() const { return pieces.empty(); }
  // Keeps the memory of `pieces` for the next batches.
  void clear() {
    pieces.clear();
    internal.clear();
    bytes = records = 0;
  }

  std::vector<iovec> pieces;
  // Lists the pieces that do not come from clients. A worker writes copies of them, because a coordinator frees its
  // batches as soon as its topic is deleted.
  std::vector<size_t> internal;
  uint64_t bytes = 0;
  uint64_t records = 0;
  int64_t end_offset = 0;
  Segment::Standing before;  // A rollback returns the segment to this state.
};

struct QueuedRoll {
  PendingWrite last_batches;  // These end the old segment.
  std::unique_ptr<Segment> segment;
  ProducerMap producers;   // This is the producer state at the start of the new segment.
  bool to_delete = false;  // The old segment is deleted next, so it can do without indexes and snapshot.
  uint64_t memory = 0;
};

// The hook links a log that waits for a worker of AppendWorkers.
struct PendingAppends : ListHook<> {
  PendingWrite& oldest() { return rolls.empty() ? newest : rolls.front().last_batches; }
  // Returns whether something has not been written or rolled back yet.
  bool has_queued() const { return in_flight != nullptr || !newest.empty() || !rolls.empty(); }
  // Returns whether the next write has to wait.
  bool blocked() const { return in_flight != nullptr || is_linked() || preparing; }
  bool has_job() const { return in_flight != nullptr || preparing || saving; }

  Log::Parts* log = nullptr;
  DeferredWrite* in_flight = nullptr;
  std::list<QueuedRoll> rolls;
  uint64_t roll_memory = 0;
  PendingWrite newest;

  bool preparing = false;   // A worker creates the log's files, rolls it, or reads its end into memory.
  bool saving = false;      // A worker writes index entries or leader epochs. Batches do not wait for it.
  bool prefetched = false;  // The end of the log has just been read into memory.
  std::shared_ptr<LogFiles> creation;

  // `done` belongs to Log::create_files() or to a roll for retention. It is called once `outcome` is set.
  std::function<void(Status)> done;
  std::optional<Status> outcome;
  std::optional<SysError> rolled_back;  // This is the error of the latest rollback.
};

}  // namespace pelton::storage
