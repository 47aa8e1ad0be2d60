// TombstoneBatch collects the tombstones of a deletion in steps, writes them as one batch, and replays them in steps. A
// crash therefore leaves all of them or none. It belongs to a task of the group, which keeps others from its offsets.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/coordinator/runtime/state_machine.h"
#include "proto/messages/error_code.h"
#include "reactor/base/check.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::group {

class TombstoneBatch {
 public:
  [[nodiscard]] coordinator::RecordBuffer& records() { return records_; }
  // A larger deletion needs several batches, because a batch has at most 1 MiB by default.
  [[nodiscard]] bool full() const {
    constexpr size_t kRecordOverheadBytes = 12;
    constexpr size_t kMaxBytes = size_t{960} << 10;
    return records_.payload_bytes() + (records_.count() * kRecordOverheadBytes) >= kMaxBytes;
  }
  // While this is true, no record may be added.
  [[nodiscard]] bool replaying() const { return first_position_.has_value(); }
  [[nodiscard]] bool failed() const { return failed_; }

  // Returns true when the records have been written and replayed, which empties the batch.
  bool apply(coordinator::RecordWriter& writer, coordinator::StateMachine& machine, WorkStep& step) {
    constexpr size_t kReplayCost = 16;
    if (records_.empty()) return true;
    if (!replaying()) {
      first_position_ = writer.write_ahead(records_, coordinator::continue_with([](proto::ErrorCode) {}));
      // The partition allows only smaller batches, or it accepts only writes that can wait.
      if (!replaying() && !writer.write_each(records_)) failed_ = true;
    }
    for (; replaying() && next_ < records_.count(); ++next_) {
      if (step.must_yield(kReplayCost)) return false;
      const coordinator::ReplayedRecord record{.offset = *first_position_ + static_cast<int64_t>(next_),
                                               .key = records_.key(next_),
                                               .value = records_.value(next_)};
      machine.before_write(record);
      CHECK(machine.replay(record), "its own record can be replayed");
    }
    records_.clear();
    first_position_.reset();
    next_ = 0;
    return true;
  }

 private:
  coordinator::RecordBuffer records_;
  std::optional<int64_t> first_position_;
  size_t next_ = 0;
  bool failed_ = false;
};

}  // namespace pelton::broker::group
