// SyncBatch is the part of SyncQueue that serves a long queue of logs with one SharedSync, on a worker thread.
//
// A log whose writeback has failed fails. Any other log that the batch has not made durable returns to the front of the
// queue and is synced file by file.
//
// A shard has one object for each log directory. It must not be destroyed while in_flight() is true.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <vector>

#include "storage/file/disk_health.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

class SyncBatch {
 public:
  // The results of a batch are recorded in one step, and its paths take memory.
  static constexpr size_t kMaxLogs = 2048;

  explicit SyncBatch(DirectorySync& within) : within_(within), queue_(within.queue) {}
  ~SyncBatch() { queue_.loop_.timers().cancel(gather_timer_); }
  SyncBatch(const SyncBatch&) = delete;
  SyncBatch& operator=(const SyncBatch&) = delete;

  // Queues a log whose sync is not urgent. It leaves the queue without a sync unless a batch takes it.
  void offer(Log::Parts& log);
  // Starts a batch if the queue is long enough. Returns whether the queued logs should wait for the next batch.
  bool claim_queue();
  // A batch is running while its logs are collected, and then while it is in flight.
  [[nodiscard]] bool running() const { return !plans_.empty() || more_plans_.pending(); }
  [[nodiscard]] bool in_flight() const { return !plans_.empty() && !more_plans_.pending(); }

 private:
  struct Plan : SyncPlan {
    int32_t result = 0;  // It is a negative errno if the writeback of a segment has failed.
  };

  [[nodiscard]] bool enabled() const;
  [[nodiscard]] bool queue_is_long() const;
  bool gather();
  void on_gathered() { queue_.start(); }
  void start();
  void continue_start();
  void add(Log::Parts& log);
  int32_t work(FileSystem& files);
  void on_done(int32_t result);
  void requeue_unsynced();

  DirectorySync& within_;
  SyncQueue& queue_;
  std::list<Plan> plans_;
  DeferredWork more_plans_ = DeferredWork::bind<&SyncBatch::continue_start>(this);
  uint64_t paused_until_ns_ = 0;
  bool gathered_ = false;  // The timer has been started for the logs that are queued now.
  Timer gather_timer_ = Timer::bind<&SyncBatch::on_gathered>(this);
  DiskWatch::Operation operation_;
  DiskScheduler::Sync in_flight_;

  // The worker thread uses these two while the task is in flight.
  std::vector<std::vector<SyncPath>> unsynced_;  // There is one list for each plan.
  size_t queued_ = 0;
  FileTask task_ = FileTask::bind<&SyncBatch::work, &SyncBatch::on_done>(this);
};

}  // namespace pelton::storage
