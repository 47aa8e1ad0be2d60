// Writeback is the part of SyncQueue that writes segments back in the steps of a DiskJob, so that a sync later finds
// little to write (docs/design/disk-scheduler.md). It can also hold back a sync that no client waits for until then.
//
// A step takes the place of the log's sync in flight. The kernel reports a writeback error only once, so a sync that
// ran beside the step could succeed without those pages. A step that fails therefore fails the log before any sync.
//
// A shard has one object for each log directory and kind of work. It must not be destroyed while running() is true.
#pragma once

#include <cstdint>
#include <memory>

#include "storage/file/disk_job.h"
#include "storage/log/sync_queue.h"

namespace pelton::storage {

struct WritebackTag;

class Writeback {
 public:
  Writeback(DirectorySync& within, std::shared_ptr<DiskScheduler> disk, DiskWork kind);
  ~Writeback() = default;
  Writeback(const Writeback&) = delete;
  Writeback& operator=(const Writeback&) = delete;

  // Queues the log if it has enough for a step.
  void note_written(Log::Parts& log);
  // Syncs the log up to `offset` when less than a step is left to write. Returns false, and does nothing, if that is
  // already the case.
  bool sync_later(Log::Parts& log, int64_t offset);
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

  [[nodiscard]] Dirty find_dirty(const Log::Parts& log) const;
  void enqueue(Log::Parts& log, uint64_t dirty_bytes);
  static void dequeue(Log::Parts& log);
  void schedule();
  void on_due();
  bool begin_step(Log::Parts& log);
  int32_t work(FileSystem& files);
  void on_done(int32_t result);
  void continue_with(Log::Parts& log);
  void on_idle() { job_.set_backlog(0, queue_.loop_.now_ns()); }

  DirectorySync& within_;
  SyncQueue& queue_;
  const DiskWork kind_;
  DiskJob job_;  // The worker thread uses only its scheduler.
  uint64_t step_bytes_;
  IntrusiveList<Log::Parts, WritebackTag> logs_;
  uint64_t dirty_bytes_ = 0;
  uint64_t lag_bytes_ = 0;  // The queued replicas still have to fetch this much.
  Timer due_ = Timer::bind<&Writeback::on_due>(this);
  Timer idle_ = Timer::bind<&Writeback::on_idle>(this);

  // These members describe the step in flight.
  SyncPlan step_;
  SegmentPin pin_;
  FileRange range_;
  uint64_t began_ns_ = 0;
  uint64_t ended_ns_ = 0;
  DiskCongestion::Operation operation_;
  FileTask task_ = FileTask::bind<&Writeback::work, &Writeback::on_done>(this);
};

}  // namespace pelton::storage
