// DiskScheduler divides the time of one disk between the syncs that clients wait for and all other work, across all
// shards (docs/design/disk-scheduler.md). The disk never idles while work waits, except near a limit that the kernel
// enforces, and a client's sync waits for at most about one step of that work.
//
// Shards report their syncs and backlogs, which takes no lock. Other threads perform the steps through a DiskJob.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "reactor/core/file_system.h"
#include "reactor/core/io.h"
#include "reactor/linux/io_limits.h"
#include "storage/file/disk_work.h"

namespace pelton::storage {

class CommitChoice;
class WriteBudget;
class WritebackBarrier;
struct DiskStep;

class DiskScheduler {
 public:
  struct Totals {
    uint64_t backlog_bytes = 0;
    uint64_t growing_ns = 0;  // The backlog has kept growing for this long, or does not if it is 0.
    uint64_t busy_ns = 0;     // Steps have taken this long while the disk was paced.
  };

  // Marks a sync or a journal round as being in flight. Steps give way to it.
  class Sync {
   public:
    Sync() = default;
    ~Sync() { end(); }
    Sync(const Sync&) = delete;
    Sync& operator=(const Sync&) = delete;

    // Both calls may be repeated. The scheduler must live until end(). Until then, `cost_ns` counts as in flight.
    void begin(DiskScheduler& disk, uint64_t cost_ns = 0);
    void end();

   private:
    DiskScheduler* disk_ = nullptr;
    uint64_t cost_ns_ = 0;
  };

  // `directory` is a log directory on the disk. With `simulated`, its clock is used and no thread ever waits.
  DiskScheduler(std::string directory, uint64_t device, Io* simulated = nullptr);
  ~DiskScheduler();
  DiskScheduler(const DiskScheduler&) = delete;
  DiskScheduler& operator=(const DiskScheduler&) = delete;

  [[nodiscard]] const std::string& directory() const { return directory_; }
  [[nodiscard]] uint64_t device() const { return device_; }
  [[nodiscard]] uint64_t now_ns() const;
  [[nodiscard]] WriteBudget& write_budget() const { return *write_budget_; }
  [[nodiscard]] CommitChoice& commit_choice() const { return *commit_choice_; }
  [[nodiscard]] WritebackBarrier& writeback_barrier() const;
  // A simulation lowers the smallest step, so that its small files need several. Call it before the first job.
  void set_min_step_bytes(uint64_t bytes);
  [[nodiscard]] uint64_t min_step_bytes() const { return min_step_bytes_; }
  // Names a file on the disk that never changes, so that its sync only flushes the disk's cache. Call it before the
  // first job.
  void set_flush_file(std::string path) { flush_file_ = std::move(path); }
  [[nodiscard]] const std::string& flush_file() const { return flush_file_; }
  // Makes the steps leave a part of these limits unused. Call it before the first job.
  void set_limits(std::unique_ptr<IoLimitSource> limits);
  // Applies pelton.disk.step.us. A negative value turns the pacing off.
  void set_step_us(int32_t step_us) { step_us_.store(step_us, std::memory_order_relaxed); }
  // Ends the pacing for good, because a shutdown waits for all work.
  void stop_pacing() { stopped_.store(true, std::memory_order_relaxed); }

  // Reports that clients wait for syncs on this disk steadily. Work is paced for some seconds after each call.
  void note_waiting_clients(uint64_t now_ns);
  // Reports that a journal round or a sync has ended now, after it made clients wait this long.
  void note_client_sync(uint64_t took_ns, uint64_t now_ns);
  [[nodiscard]] bool pacing(uint64_t now_ns) const {
    return now_ns < pacing_until_ns_.load(std::memory_order_relaxed) && allows_steps();
  }
  [[nodiscard]] bool allows_steps() const {
    return step_us_.load(std::memory_order_relaxed) >= 0 && !stopped_.load(std::memory_order_relaxed);
  }
  // Returns when a round or a sync last ended after it had made clients wait.
  [[nodiscard]] uint64_t last_client_sync_ns() const;
  // Returns the time of a round or a sync that nothing has delayed.
  [[nodiscard]] uint64_t typical_sync_ns() const;
  // Returns how much of the disk's time a sync of that many bytes takes.
  [[nodiscard]] uint64_t sync_cost_ns(uint64_t bytes) const;
  // Returns whether a round would wait too long if more work were started: whether that many times the usual limit is
  // in flight.
  [[nodiscard]] bool is_occupied(uint64_t now_ns, uint64_t limits = 1) const;
  // Takes the next `slot_ns` for a checkpoint's sync, so that the shards spread theirs together. Returns their start.
  uint64_t reserve_checkpoint_slot(uint64_t now_ns, uint64_t slot_ns);
  // Adds the time of such a sync to the totals.
  void note_busy(DiskWork kind, uint64_t took_ns);

  // A DiskBacklog calls this.
  void change_backlog(DiskWork kind, uint64_t from_bytes, uint64_t to_bytes);
  // Returns a value from 0 to 1, which rises while the backlog grows, and while the work frees space that is scarce.
  // Steps grow with it, and at 1 the work is not paced.
  [[nodiscard]] double urgency(DiskWork kind) const;
  [[nodiscard]] bool takes_steps(DiskWork kind) const { return allows_steps() && urgency(kind) < 1; }
  [[nodiscard]] uint64_t step_bytes(DiskWork kind, DiskOperation operation) const;
  [[nodiscard]] Totals totals(DiskWork kind) const;

  // The remaining calls block or take a lock, so a shard must not make them.

  // Measures the free space unless that has been done recently.
  void sample_space(FileSystem& files);
  // Waits for the step's turn, and sets its size. The wait ends early when `hurried` is set.
  void begin_step(DiskStep& step, const std::atomic<bool>& hurried);
  // These two are the parts of begin_step() that do not wait. The second one returns 0 if the step has begun, and
  // otherwise a time at which to try again. The beginning or end of another step is a reason to try earlier.
  void enqueue_step(DiskStep& step);
  uint64_t try_begin_step(DiskStep& step);
  // Reports that a step has written these bytes. Returns how many the step has to flush, or 0 if it need not.
  uint64_t note_unflushed(uint64_t bytes);
  // The step has processed `bytes`, and then spent `flush_ns` on a flush of `flushed_bytes`.
  void end_step(DiskStep& step, uint64_t bytes, uint64_t flushed_bytes = 0, uint64_t flush_ns = 0);

 private:
  struct Shared;

  [[nodiscard]] uint64_t step_ns(DiskWork kind, uint64_t now_ns) const;
  uint64_t try_begin_locked(DiskStep& step, bool at_once);
  void observe_limits(const DiskStep& step, uint64_t bytes, uint64_t now_ns);
  void judge_backlog(DiskWork kind, uint64_t now_ns) const;

  // Every append reads the members of this class, so those that change often are in `shared_`.
  const std::string directory_;
  const uint64_t device_;
  Io* const simulated_;
  uint64_t min_step_bytes_ = uint64_t{128} << 10;
  std::string flush_file_;
  std::atomic<uint64_t> pacing_until_ns_{0};
  std::atomic<int32_t> step_us_{8000};
  std::atomic<bool> stopped_{false};
  const std::unique_ptr<Shared> shared_;
  const std::unique_ptr<WriteBudget> write_budget_;
  const std::unique_ptr<CommitChoice> commit_choice_;
};

// One owner's part of the work of one kind that is due on a disk. The scheduler judges the sum of all parts.
//
// A rise counts as new work, and a fall as work that is done. An owner that has seen both reports them separately.
class DiskBacklog {
 public:
  DiskBacklog(std::shared_ptr<DiskScheduler> disk, DiskWork kind) : disk_(std::move(disk)), kind_(kind) {}
  ~DiskBacklog() { set(0); }
  DiskBacklog(const DiskBacklog&) = delete;
  DiskBacklog& operator=(const DiskBacklog&) = delete;

  [[nodiscard]] DiskScheduler& disk() const { return *disk_; }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  void set(uint64_t bytes) {
    if (bytes != bytes_) disk_->change_backlog(kind_, std::exchange(bytes_, bytes), bytes);
  }
  void reduce(uint64_t bytes) { set(bytes < bytes_ ? bytes_ - bytes : 0); }

 private:
  std::shared_ptr<DiskScheduler> disk_;
  DiskWork kind_;
  uint64_t bytes_ = 0;
};

}  // namespace pelton::storage
