// AppendQueue writes the batches that the logs of one shard have accepted. At the end of an event loop iteration, each
// log is written with one pwritev or into its tail (log_tail.h), its observer is notified, and its syncs are started.
// The logs that do not fit into the iteration's work budget are deferred. Those of large requests have a queue of
// their own (Bulk).
//
// Nothing that may wait for the disk runs on the shard. While the disk is congested, AppendWorkers performs the writes.
// Creating files, rolling and saving small files are always jobs for a worker (append_jobs.h). A log's batches wait
// behind such work, in order, and no other log does.
//
// A small producer's log is written at the end of its own iteration, even if it waited in the queue of large requests.
// When a journal round or the sync of a directory makes many logs durable, their durable ends move at once, and their
// partitions are notified in steps.
//
// One shard owns the object, which outlives the logs. The queued bytes belong to the callers of Log::append and must
// stay until written_end() has passed them, or until on_suspended or on_log_failed. These two are never called while a
// worker may read the bytes.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"
#include "storage/log/core/log.h"
#include "storage/log/core/pending_appends.h"
#include "storage/log/write/append_workers.h"

namespace pelton::storage {

class SyncQueue;
struct StorageCounters;
struct DirtyTag;

class AppendQueue {
 public:
  // The logs that become dirty while this object lives are written as deferred work, and no other log waits for them.
  // Work that appends to many logs creates one on the stack of each step.
  class Bulk {
   public:
    explicit Bulk(AppendQueue& queue) : queue_(queue) { ++queue_.bulk_scopes_; }
    ~Bulk() { --queue_.bulk_scopes_; }
    Bulk(const Bulk&) = delete;
    Bulk& operator=(const Bulk&) = delete;

   private:
    AppendQueue& queue_;
  };

  AppendQueue(Loop& loop, SyncQueue& syncs, StorageCounters& counters);
  ~AppendQueue();

  // Returns the log's pending state, which is created if it has none.
  PendingAppends& pending_of(Log::Parts& log);
  // Continues with the log soon, usually in this iteration: to write, to save small files or to notify its observer.
  void mark_dirty(Log::Parts& log);
  // Starts creating the files of a log that has none, unless that is in progress.
  void create_files(Log::Parts& log);
  // Completes everything that the log has queued or in flight. It blocks, so it is meant for startup and shutdown. The
  // observer is notified at the end of the iteration.
  Status write(Log::Parts& log);
  // Continues with all dirty logs now, whatever the budget is. Only the loop may call it, because observers run.
  void flush();
  // Drops the queued batches and rolls, and cancels a write that has not started.
  void drop(Log::Parts& log, SysError error);
  // Also detaches the log from its work in flight. `released` runs after a write in flight, if there is one.
  void abandon(Log::Parts& log, std::function<void()> released = {});

  // Records the outcome of writing `batches` to the active segment.
  void end_write(Log::Parts& log, PendingWrite& batches, const WriteOutcome& outcome);
  // Call when a job has saved the small files of the log.
  void on_saved(Log::Parts& log);
  AppendWorkers& workers() { return workers_; }
  // Returns whether a log has pending state, which it keeps until its jobs have ended and it has been notified.
  bool has_jobs() const { return pending_logs_ > 0 || workers_.busy(); }
  size_t pending_logs() const { return pending_logs_; }

 private:
  using DirtyLogs = IntrusiveList<Log::Parts, DirtyTag>;

  void write_dirty() { write_some(dirty_, more_dirty_); }
  void write_bulk() { write_some(bulk_, more_bulk_); }
  void write_some(DirtyLogs& logs, DeferredWork& rest);
  void write_first(DirtyLogs& logs);
  void advance(Log::Parts& log, bool may_block);
  void write_oldest(Log::Parts& log, bool may_block);
  void notify(Log::Parts& log);
  void after_write(Log::Parts& log);
  void request_sync_if_due(Log::Parts& log);
  void release_if_idle(Log::Parts& log);

  Loop& loop_;
  SyncQueue& syncs_;
  StorageCounters& counters_;
  DirtyLogs dirty_;
  DirtyLogs bulk_;
  size_t bulk_scopes_ = 0;
  DeferredWork more_dirty_ = DeferredWork::bind<&AppendQueue::write_dirty>(this);
  DeferredWork more_bulk_ = DeferredWork::bind<&AppendQueue::write_bulk>(this);
  std::vector<std::unique_ptr<PendingAppends>> spare_;
  size_t pending_logs_ = 0;
  TurnEnd write_end_;
  AppendWorkers workers_;
};

}  // namespace pelton::storage
