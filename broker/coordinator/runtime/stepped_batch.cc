#include "broker/coordinator/runtime/stepped_batch.h"

#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/coordinator/runtime/state_machine.h"
#include "proto/records/batch.h"
#include "proto/records/record.h"
#include "reactor/base/check.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::coordinator {

bool SteppedBatch::encode(WorkStep& step) {
  if (written()) return true;
  if (encoded_.empty()) {
    encoded_.reserve(proto::kBatchHeaderSize + records_.batch_bytes());
    encoded_.resize(proto::kBatchHeaderSize);
  }
  for (; encoded_count_ < records_.count(); ++encoded_count_) {
    if (step.must_yield()) return false;
    proto::append_record({.offset_delta = static_cast<int32_t>(encoded_count_),
                          .key = records_.key(encoded_count_),
                          .value = records_.value(encoded_count_)},
                         encoded_);
  }
  return true;
}

bool SteppedBatch::write(RecordWriter& writer, StateMachine& machine, Continuation& then) {
  CHECK(!written() && encoded_count_ == records_.count(), "a batch is encoded and then written once");
  if (records_.empty()) {
    writer.after_pending(then);
    return false;
  }
  first_position_ = writer.write_ahead(std::exchange(encoded_, {}), static_cast<int32_t>(encoded_count_), then);
  if (first_position_) replay_next(machine, *first_position_);
  return written();
}

bool SteppedBatch::replay(StateMachine& machine, WorkStep& step) {
  constexpr size_t kReplayCost = 16;
  while (first_position_ && replayed_count_ < records_.count()) {
    if (step.must_yield(kReplayCost)) return false;
    replay_next(machine, *first_position_);
  }
  return true;
}

void SteppedBatch::replay_next(StateMachine& machine, int64_t first_position) {
  const size_t index = replayed_count_++;
  const ReplayedRecord record{.offset = first_position + static_cast<int64_t>(index),
                              .key = records_.key(index),
                              .value = records_.value(index)};
  machine.before_write(record);
  CHECK(machine.replay(record), "its own record can be replayed");
}

}  // namespace pelton::broker::coordinator
