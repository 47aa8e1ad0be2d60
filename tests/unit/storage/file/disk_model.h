// A disk in simulated time, with a client that syncs at a fixed rate, and jobs that take their steps from a real
// DiskScheduler. The disk serves one request at a time, in their order. A sync is a write and then a flush, and covers
// the writes of the client that have arrived before it began.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <utility>

#include "storage/file/disk_scheduler.h"
#include "storage/file/step_queue.h"
#include "tests/unit/storage/file/throttle_model.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test {

class DiskModel {
 public:
  static constexpr uint64_t kSecondNs = 1'000'000'000;
  static constexpr uint64_t kNever = UINT64_MAX;

  struct Device {
    uint64_t request_ns = 0;
    uint64_t flush_ns = 0;
    uint64_t bytes_per_second = 0;
  };
  struct Job {
    Job(const std::shared_ptr<DiskScheduler>& disk, DiskWork its_kind) : kind(its_kind), backlog(disk, its_kind) {}

    DiskWork kind;
    DiskBacklog backlog;
    DiskOperation operation = DiskOperation::kWrite;
    uint64_t wanted_bytes = UINT64_MAX;
    uint64_t inflow_per_second = 0;
    uint64_t throttle_per_second = 0;
    uint64_t hang_ns = 0;            // Each step takes this much longer, during which the disk serves others.
    uint64_t copy_buffer_bytes = 0;  // If it is set, the job alternates between writing and reading this much.
    uint64_t done_bytes = 0;

    std::optional<DiskStep> step;
    uint64_t ends_ns = kNever;
    uint64_t written_ns = 0;
    uint64_t flushed_bytes = 0;
    uint64_t resumes_ns = 0;
    uint64_t fed_ns = 0;
  };

  DiskModel(Device device, uint64_t syncs_per_second) : device_(device), interval_ns_(kSecondNs / syncs_per_second) {
    io_.time_ns = next_write_ns_ = 100 * kSecondNs;
    disk_->set_flush_file("/data/meta.properties");
    auto throttle = std::make_unique<ThrottleModel>();
    throttle_ = throttle.get();
    disk_->set_limits(std::move(throttle));
  }

  [[nodiscard]] DiskScheduler& disk() const { return *disk_; }
  [[nodiscard]] ThrottleModel& throttle() const { return *throttle_; }
  // Each sync of the client writes this much.
  void set_sync_bytes(uint64_t bytes) { sync_bytes_ = bytes; }
  Job& add_job(DiskWork kind, uint64_t backlog_bytes) {
    Job& job = jobs_.emplace_back(disk_, kind);
    job.backlog.set(backlog_bytes);
    job.fed_ns = io_.time_ns;
    return job;
  }
  // The figures below cover the last call.
  void run(double seconds) {
    busy_ns_ = longest_wait_ns_ = longest_sync_ns_ = 0;
    for (Job& job : jobs_) job.done_bytes = 0;
    run_ns_ = static_cast<uint64_t>(seconds * kSecondNs);
    for (const uint64_t end_ns = io_.time_ns + run_ns_; io_.time_ns < end_ns;) {
      const uint64_t client_ns = run_client();
      io_.time_ns = std::min({client_ns, run_jobs(), end_ns});
    }
  }
  [[nodiscard]] double busy_share() const { return static_cast<double>(busy_ns_) / static_cast<double>(run_ns_); }
  [[nodiscard]] uint64_t longest_sync_ns() const { return longest_sync_ns_; }
  // A write may also wait for the sync before its own.
  [[nodiscard]] uint64_t longest_wait_ns() const { return longest_wait_ns_; }
  [[nodiscard]] double speed(const Job& job) const {
    return static_cast<double>(job.done_bytes) * kSecondNs / static_cast<double>(run_ns_);
  }

 private:
  // The disk serves others while the throttle holds a request.
  uint64_t submit(uint64_t fixed_ns, uint64_t bytes, size_t direction = kIoWrites) {
    const uint64_t took_ns = fixed_ns + (bytes * kSecondNs / device_.bytes_per_second);
    busy_ns_ += took_ns;
    const uint64_t admitted_ns = throttle_->admit(direction, bytes, io_.time_ns);
    if (admitted_ns > io_.time_ns) return admitted_ns + took_ns;
    return free_ns_ = std::max(free_ns_, io_.time_ns) + took_ns;
  }

  // These two return the time of their next event. The writes do not keep one phase to the steps.
  uint64_t run_client() {
    const uint64_t now_ns = io_.time_ns;
    if (now_ns >= next_write_ns_) {
      waiting_since_ns_ = std::min(waiting_since_ns_, now_ns);
      next_write_ns_ += interval_ns_ + (io_.random() % 1024 * interval_ns_ / 16384);
      disk_->note_waiting_clients(now_ns);
    }
    if (now_ns >= request_ends_ns_ && !std::exchange(flushing_, true)) request_ends_ns_ = submit(device_.flush_ns, 0);
    if (now_ns >= request_ends_ns_) {
      longest_wait_ns_ = std::max(longest_wait_ns_, now_ns - covered_since_ns_);
      longest_sync_ns_ = std::max(longest_sync_ns_, now_ns - sync_began_ns_);
      disk_->note_client_sync(now_ns - sync_began_ns_, now_ns);
      sync_.end();
      request_ends_ns_ = kNever;
    }
    if (request_ends_ns_ == kNever && waiting_since_ns_ != kNever) {
      covered_since_ns_ = std::exchange(waiting_since_ns_, kNever);
      sync_began_ns_ = now_ns;
      sync_.begin(*disk_);
      flushing_ = false;
      request_ends_ns_ = submit(device_.request_ns, sync_bytes_);
    }
    return std::min(next_write_ns_, request_ends_ns_);
  }

  uint64_t run_jobs() {
    for (Job& job : jobs_) end_step(job);
    uint64_t next_ns = kNever;
    for (bool began = true; std::exchange(began, false);) {
      next_ns = kNever;
      for (Job& job : jobs_) {
        const bool was_running = job.ends_ns != kNever;
        next_ns = std::min(next_ns, begin_step(job));
        began = began || (!was_running && job.ends_ns != kNever);
      }
    }
    return next_ns;
  }

  void end_step(Job& job) {
    if (io_.time_ns < job.ends_ns) return;
    const uint64_t bytes = job.step->bytes;
    if (job.flushed_bytes == 0 && job.operation == DiskOperation::kWrite) {
      job.flushed_bytes = disk_->note_unflushed(bytes);
      job.written_ns = io_.time_ns;
      if (job.flushed_bytes > 0) job.ends_ns = submit(device_.flush_ns, 0);
      if (job.flushed_bytes > 0) return;
    }
    disk_->end_step(*job.step, bytes, job.flushed_bytes, job.flushed_bytes > 0 ? io_.time_ns - job.written_ns : 0);
    job.flushed_bytes = 0;
    job.step.reset();
    job.ends_ns = kNever;
    job.done_bytes += bytes;
    if (job.copy_buffer_bytes > 0) {
      job.operation = job.done_bytes / job.copy_buffer_bytes % 2 == 0 ? DiskOperation::kWrite : DiskOperation::kRead;
    }
    job.backlog.reduce(bytes);
    if (job.throttle_per_second > 0) job.resumes_ns = io_.time_ns + (bytes * kSecondNs / job.throttle_per_second);
  }

  uint64_t begin_step(Job& job) {
    const uint64_t now_ns = io_.time_ns;
    const uint64_t passed_us = (now_ns - job.fed_ns) / 1000;
    job.fed_ns += passed_us * 1000;
    job.backlog.set(job.backlog.bytes() + (passed_us * job.inflow_per_second / 1'000'000));
    if (job.ends_ns != kNever) return job.ends_ns;
    if (now_ns < job.resumes_ns) return job.resumes_ns;
    if (!job.step && job.backlog.bytes() < disk_->min_step_bytes()) return now_ns + (kSecondNs / 200);
    if (!job.step) {
      disk_->enqueue_step(job.step.emplace(job.kind, job.operation, std::min(job.wanted_bytes, job.backlog.bytes())));
    }
    if (const uint64_t retry_ns = disk_->try_begin_step(*job.step); retry_ns > 0) return retry_ns;
    return job.ends_ns = submit(device_.request_ns, job.step->bytes, direction_of(job.operation)) + job.hang_ns;
  }

  TestIo io_;
  std::shared_ptr<DiskScheduler> disk_ = std::make_shared<DiskScheduler>("/data", 1, &io_);
  ThrottleModel* throttle_ = nullptr;  // The scheduler owns it.
  Device device_;
  uint64_t free_ns_ = 0;
  std::list<Job> jobs_;

  uint64_t interval_ns_;
  uint64_t sync_bytes_ = 0;
  uint64_t next_write_ns_ = 0;
  uint64_t waiting_since_ns_ = kNever;
  uint64_t covered_since_ns_ = 0;
  uint64_t sync_began_ns_ = 0;
  uint64_t request_ends_ns_ = kNever;
  bool flushing_ = false;
  DiskScheduler::Sync sync_;

  uint64_t run_ns_ = 0;
  uint64_t busy_ns_ = 0;
  uint64_t longest_wait_ns_ = 0;
  uint64_t longest_sync_ns_ = 0;
};

}  // namespace pelton::storage::test
