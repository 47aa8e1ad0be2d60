#include "broker/coordinator/share_group/state_calls.h"

namespace pelton::broker::share_group {

void StateCalls::start(std::move_only_function<void()> done) {
  done_ = std::move(done);
  send_more();
}

void StateCalls::send_more() {
  for (; next_ < calls_.size() && in_flight_ < kMaxInFlight; ++next_, ++in_flight_) {
    const PartitionCall& call = calls_[next_];
    channel_.call({.operation = operation_,
                   .key = {group_ids_[call.group], call.topic_id, call.partition},
                   .state = {.state_epoch = state_epoch_, .start_offset = call.start_offset}},
                  [self = std::weak_ptr(self_), index = next_](share::StateResult result) {
                    if (auto calls = self.lock()) (*calls)->on_result(index, std::move(result));
                  });
  }
  if (in_flight_ == 0) std::exchange(done_, nullptr)();
}

void StateCalls::on_result(size_t index, share::StateResult result) {
  --in_flight_;
  if (proto::retriable(result.error) && result.error != proto::ErrorCode::kUnknownTopicOrPartition) {
    for (; next_ < calls_.size(); ++next_) calls_[next_].result.error = result.error;
  }
  calls_[index].result = std::move(result);
  send_more();
}

}  // namespace pelton::broker::share_group
