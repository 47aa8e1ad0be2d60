// Writeback is the part of SyncQueue that writes segments back in the steps of a DiskJob, so that a sync later finds
// little to write (docs/design/disk-scheduler.md). It can also hold back a sync that no client waits for until then.
//
// A step takes the place of the log's sync in flight. The kernel reports a writeback error only once, so a sync that
// ran beside the step could succeed without those pages. A step that fails therefore fails the log before any sync.
//
// A shard has one object for each log directory and kind of work. It must not be destroyed while running() is true.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>

#include "storage/file/disk_health.h"
#include "storage/file/disk_job.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

struct WritebackTag;

class Writeback {
 public:
  Writeback(DirectorySync& within, const std::shared_ptr<DiskScheduler>& disk, DiskWork kind);
  ~Writeback() = default;
  Writeback(const Writeback&) = delete;
  Writeback& operator=(const Writeback&) = delete;

  // Returns the queue for the log's writes, or null if they are not written back.
  static Writeback* of(const Log::Parts& log);
  // Returns the queue for a segment that has just been closed, or null if its sync must not wait. The segment of a
  // page-cache topic takes steps even on a disk that is not paced.
  static Writeback* for_roll(const Log::Parts& log);
  // Queues the log if it has enough for a step.
  void note_written(Log::Parts& log);
  // Syncs the log up to `offset` when less than a step is left to write. Returns false, and does nothing, if that is
  // already the case.
  bool sync_later(Log::Parts& log, int64_t offset);
  // Ends the log's task, so that a sync can start. That takes effect at once unless a step is in progress.
  static void make_way(Log::Parts& log);
  // Takes the log out of its queue, if it is in one, and drops the sync that it waits for.
  static void forget(Log::Parts& log);
  [[nodiscard]] bool running() const { return task_.done.pending(); }

 private:
  // These bytes have been neither written back nor synced.
  struct Dirty {
    Segment* segment = nullptr;  // It has the first of them, and is null if there are none.
    uint64_t begin = 0;
    uint64_t end = 0;
    uint64_t total_bytes = 0;
    uint64_t bytes_before_goal = 0;
  };

  static Writeback* find(const Log::Parts& log, DiskWork kind, bool is_roll);
  [[nodiscard]] Dirty find_dirty(const Log::Parts& log) const;
  [[nodiscard]] uint64_t worthwhile_bytes() const;
  static bool is_in_step(const Log::Parts& log);
  void enqueue(Log::Parts& log, uint64_t dirty_bytes);
  static void dequeue(Log::Parts& log);
  void count_dirty(Log::Parts& log, uint64_t dirty_bytes);
  void start_next();
  bool begin_step(Log::Parts& log);
  int32_t work(FileSystem& files);
  void watch_step();
  void on_done(int32_t result);
  void continue_with(Log::Parts& log);

  DirectorySync& within_;
  SyncQueue& queue_;
  const DiskWork kind_;
  DiskJob job_;
  IntrusiveList<Log::Parts, WritebackTag> logs_;  // The log of the task is not among them.
  uint64_t dirty_bytes_ = 0;
  std::optional<DiskBacklog> backlog_;  // The followers report the backlog of a catch-up.
  Timer due_ = Timer::bind<&Writeback::start_next>(this);

  // These members describe the task in flight.
  // While a step is in progress, this is its start. It is 0 between steps, and kCancelled if none may follow.
  std::atomic<uint64_t> step_began_ns_{0};
  Timer watch_ = Timer::bind<&Writeback::watch_step>(this);
  SyncPlan step_;
  SegmentPin pin_;
  FileRange range_;
  uint64_t written_bytes_ = 0;
  DiskWatch::Operation operation_;
  FileTask task_ = FileTask::bind<&Writeback::work, &Writeback::on_done>(this);
};

}  // namespace pelton::storage
