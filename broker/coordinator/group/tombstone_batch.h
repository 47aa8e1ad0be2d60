// TombstoneBatch collects the tombstones of a deletion in steps, writes them as one batch, and replays them in steps. A
// crash therefore leaves all of them or none. It belongs to a task of the group, which keeps others from its offsets.
#pragma once

#include <cstddef>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "broker/coordinator/runtime/stepped_batch.h"
#include "proto/messages/error_code.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::group {

class TombstoneBatch {
 public:
  [[nodiscard]] coordinator::RecordBuffer& records() { return batch_.records(); }
  // A larger deletion needs several batches, because a batch has at most 1 MiB by default.
  [[nodiscard]] bool full() const {
    constexpr size_t kRecordOverheadBytes = 12;
    constexpr size_t kMaxBytes = size_t{960} << 10;
    return batch_.records().payload_bytes() + (batch_.records().count() * kRecordOverheadBytes) >= kMaxBytes;
  }
  // While this is true, no record may be added.
  [[nodiscard]] bool sealed() const { return batch_.sealed(); }
  [[nodiscard]] bool failed() const { return failed_; }

  // Returns true when the records have been written and replayed, which empties the batch.
  bool apply(coordinator::RecordWriter& writer, coordinator::StateMachine& machine, WorkStep& step) {
    if (records().empty()) return true;
    if (!batch_.encode(step)) return false;
    if (!batch_.written() && !batch_.write(writer, machine, coordinator::continue_with([](proto::ErrorCode) {}))) {
      // The partition allows only smaller batches, or it accepts only writes that can wait.
      if (!writer.write_each(records())) failed_ = true;
    }
    if (!batch_.replay(machine, step)) return false;
    batch_.clear();
    return true;
  }

 private:
  coordinator::SteppedBatch batch_;
  bool failed_ = false;
};

}  // namespace pelton::broker::group
