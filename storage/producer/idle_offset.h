// IdleOffset follows the end of a log at a distance of at least the retry window, from samples of offsets and times.
//
// It counts samples instead of subtracting their times. An outage or a jump of the clock therefore counts as one step,
// however long it was, and there is one more step than the window needs.
//
// The checkpoint rounds sample the written end. A restart begins new samples, and a truncation lowers the offset. The
// offsets are stored in idle-offset-checkpoint, for logs that have seen more than 16 producers. That file is not
// synced, because an older offset only lacks the renewals of the last seconds.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "storage/producer/producer_budget.h"

namespace pelton::storage {

// A producer whose last write was a marker that raised its epoch has no batch to repeat, and no offset in a snapshot. A
// replay counts it as the oldest of its snapshot, and as idle if the log has an idle offset.
class IdleOffset {
 public:
  static constexpr size_t kSteps = 7;
  static constexpr int64_t kStepMs = ProducerBudget::kRetryWindowMs / int64_t{kSteps - 1};

  IdleOffset() = default;
  explicit IdleOffset(int64_t offset) : offset_(offset) {}

  // The batches below this offset are older than the retry window.
  [[nodiscard]] int64_t offset() const { return offset_; }

  // Takes another replica's word for the offset. The samples stay.
  void set(int64_t offset) { offset_ = offset; }

  // Keeps the offset at or below `offset` for another retry window.
  void hold_at(int64_t offset) {
    offset_ = std::min(offset_, offset);
    for (int64_t& each : samples_) each = std::min(each, offset);
  }

  // Notes that the batches below `offset` had been written at `time_ms`. A time that is less than one step after that
  // of the last sample is ignored.
  void sample(int64_t offset, int64_t time_ms) {
    if (time_ms < next_ms_) return;
    next_ms_ = time_ms + kStepMs;
    offset_ = std::max(offset_, std::exchange(samples_[oldest_], offset));
    oldest_ = (oldest_ + 1) % kSteps;
  }

 private:
  int64_t offset_ = 0;
  int64_t next_ms_ = 0;
  size_t oldest_ = 0;
  std::array<int64_t, kSteps> samples_{};
};

}  // namespace pelton::storage
