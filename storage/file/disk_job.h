// DiskJob performs the operations of one piece of background work on one disk, in the steps that the disk's scheduler
// grants (docs/design/disk-scheduler.md).
//
// run_step(), write_back_step() and load() block, so a shard must not call them. Any thread may call the others.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "reactor/core/io.h"
#include "storage/file/disk_scheduler.h"

namespace pelton::storage {

class DiskJob {
 public:
  // It gets the bytes and the time that the step may use, and returns the bytes that it has processed.
  using Step = std::move_only_function<uint64_t(uint64_t bytes, uint64_t until_ns)>;

  DiskJob(std::shared_ptr<DiskScheduler> disk, DiskWork kind) : disk_(std::move(disk)), kind_(kind) {}

  [[nodiscard]] DiskScheduler& disk() const { return *disk_; }
  [[nodiscard]] bool takes_steps() const { return !hurried() && disk_->takes_steps(kind_); }
  // If this returns false, the owner performs its operations whole and without this object.
  [[nodiscard]] bool paced() const { return disk_->pacing(disk_->now_ns()) && takes_steps(); }
  // A job is hurried while a client or another job waits for its end. That also ends its wait for a step.
  void set_hurried(bool hurried) { hurried_.store(hurried, std::memory_order_relaxed); }
  [[nodiscard]] bool hurried() const { return hurried_.load(std::memory_order_relaxed); }
  [[nodiscard]] uint64_t step_bytes(DiskOperation operation) const { return disk_->step_bytes(kind_, operation); }

  // Runs one step of at most `wanted_bytes`, and returns its result.
  uint64_t run_step(FileSystem& files, DiskOperation operation, uint64_t wanted_bytes, Step step);
  // Writes the beginning of the range back in one step, and returns how many bytes it has covered. See
  // FileSystem::write_back for the meaning of an error. If `confirm` returns false when the turn has come, the result
  // is 0.
  Result<uint64_t> write_back_step(FileSystem& files, const FileRange& range,
                                   std::move_only_function<bool()> confirm = nullptr);
  // Brings the range into the page cache for as long as the job is paced. The last step continues for at most
  // `ahead_bytes` after it. Pages that are cached take no step, and the caller's read finds any error.
  void load(FileSystem& files, const FileRange& range, uint64_t ahead_bytes = 0);

 private:
  std::shared_ptr<DiskScheduler> disk_;
  DiskWork kind_;
  std::atomic<bool> hurried_{false};
};

// Makes the cold reads of an Io on this disk take their turns as DiskWork::kFetch.
std::shared_ptr<ReadPacer> make_read_pacer(std::shared_ptr<DiskScheduler> disk);

}  // namespace pelton::storage
