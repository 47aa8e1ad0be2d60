// SteppedBatch writes many records as one batch, so that a crash leaves all of them or none. It encodes them in steps
// before the write, and replays them in steps after it.
//
// Its owner calls encode(), write() and replay() in this order. Until the replay has ended, the owner must keep others
// from using the state that the records change.
//
// OffsetCommit, OffsetDelete and DeleteGroups use it. No other event shares such a batch, whose checksum, write and
// compression are one step.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::coordinator {

class SteppedBatch {
 public:
  SteppedBatch() = default;
  explicit SteppedBatch(RecordBuffer records) : records_(std::move(records)) {}

  [[nodiscard]] RecordBuffer& records() { return records_; }
  [[nodiscard]] const RecordBuffer& records() const { return records_; }
  // It is true from the first encode() until clear(). No record may be added meanwhile.
  [[nodiscard]] bool sealed() const { return !encoded_.empty() || written(); }
  [[nodiscard]] bool written() const { return first_position_.has_value(); }

  // Returns true when all records are encoded.
  bool encode(WorkStep& step);
  // Returns whether records were written. `then` is called in either case, as by RecordWriter::write(), and possibly
  // before the replay has ended. The first record is replayed at once, because it may create the records' group.
  bool write(RecordWriter& writer, StateMachine& machine, Continuation& then);
  // Returns true when all records are replayed.
  bool replay(StateMachine& machine, WorkStep& step);
  void clear() { *this = SteppedBatch(); }

 private:
  void replay_next(StateMachine& machine, int64_t first_position);

  RecordBuffer records_;
  std::vector<uint8_t> encoded_;
  size_t encoded_count_ = 0;
  size_t replayed_count_ = 0;
  std::optional<int64_t> first_position_;
};

}  // namespace pelton::broker::coordinator
