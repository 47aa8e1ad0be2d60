// DiskJob paces one piece of background work on one disk (docs/design/disk-scheduler.md). It decides when the next step
// starts and how large it is. The owner waits, performs the operations, and reports how long each one took.
//
// One thread at a time uses the object. No call blocks.
#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "storage/file/disk_scheduler.h"

namespace pelton::storage {

// The speed of each operation is measured separately.
enum class DiskOperation : uint8_t { kRead, kWrite, kFree, kSync };

class DiskJob {
 public:
  DiskJob(std::shared_ptr<DiskScheduler> disk, DiskWork kind);
  ~DiskJob();
  DiskJob(const DiskJob&) = delete;
  DiskJob& operator=(const DiskJob&) = delete;

  [[nodiscard]] DiskScheduler& disk() const { return *disk_; }
  // Reports the work that is left. The job gets more urgent for as long as its backlog hardly shrinks.
  void set_backlog(uint64_t bytes, uint64_t now_ns);
  // Sets a lower limit for the urgency, because of a deadline that only the owner knows.
  void set_pressure(double urgency) { pressure_ = urgency; }
  // At 0, the job takes small steps with long pauses. At 1, it takes large steps without pauses.
  [[nodiscard]] double urgency() const;

  // Returns when the next operation may start. The call reserves a slot if the current step is complete.
  uint64_t next_start_ns(uint64_t now_ns);
  // Returns how many bytes one operation should cover.
  [[nodiscard]] uint64_t step_bytes(DiskOperation operation) const;
  void record(DiskOperation operation, uint64_t bytes, uint64_t began_ns, uint64_t ended_ns);
  [[nodiscard]] bool step_complete() const;
  // Returns the expected time from the start of one step to that of the next.
  [[nodiscard]] uint64_t slot_ns() const;

 private:
  [[nodiscard]] double step_scale() const;
  [[nodiscard]] double target_step_ns() const;
  [[nodiscard]] double pause_factor() const;
  [[nodiscard]] DiskScheduler::Account& account() const;

  std::shared_ptr<DiskScheduler> disk_;
  DiskWork kind_;
  double pressure_ = 0;

  // These members compare the backlog with the work that is done, once in each interval.
  double lag_urgency_ = 0;
  uint64_t backlog_bytes_ = 0;
  uint64_t interval_began_ns_ = 0;
  uint64_t backlog_before_interval_ = 0;
  uint64_t bytes_in_interval_ = 0;
  bool drained_in_interval_ = true;

  std::array<double, 4> ns_per_byte_{};  // The index is a DiskOperation. An entry is 0 until it has been measured.
  double mean_step_ns_ = 0;
  double step_progress_ = 1;  // It is the used part of the current step. The first operation needs a slot.
  uint64_t step_ns_ = 0;
  uint64_t step_ended_ns_ = 0;
};

}  // namespace pelton::storage
