// Runs one operation of the share coordinator on many share partitions, with a bounded number of calls in flight.
//
// It belongs to the shard of its channel. Destroying it abandons the remaining calls and drops the callback.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/shard/share_state_channel.h"

namespace pelton::broker::share_group {

struct PartitionCall {
  size_t group = 0;  // An index into the group ids.
  Uuid topic_id;
  int32_t partition = 0;
  int64_t start_offset = -1;  // Only kInitialize uses it.
  share::StateResult result;
};

class StateCalls {
 public:
  static constexpr size_t kMaxInFlight = 256;

  StateCalls(share::ShareStateChannel& channel, share::StateOperation operation, std::vector<std::string> group_ids,
             std::vector<PartitionCall> calls, int32_t state_epoch = 0)
      : channel_(channel),
        operation_(operation),
        group_ids_(std::move(group_ids)),
        calls_(std::move(calls)),
        state_epoch_(state_epoch) {}
  StateCalls(const StateCalls&) = delete;
  StateCalls& operator=(const StateCalls&) = delete;

  // `done` runs when every call has a result, inside this function if there are no calls. It may destroy this object.
  // Once the channel has given up on an unavailable coordinator, the calls that have not started get the same error.
  // That bounds the total time.
  void start(std::move_only_function<void()> done);

  share::StateOperation operation() const { return operation_; }
  std::vector<PartitionCall>& calls() { return calls_; }

 private:
  void send_more();
  void on_result(size_t index, share::StateResult result);

  share::ShareStateChannel& channel_;
  const share::StateOperation operation_;
  const std::vector<std::string> group_ids_;
  std::vector<PartitionCall> calls_;
  const int32_t state_epoch_;
  size_t next_ = 0;
  size_t in_flight_ = 0;
  std::move_only_function<void()> done_;
  // The channel's callbacks hold it weakly, because they can outlive this object.
  std::shared_ptr<StateCalls*> self_ = std::make_shared<StateCalls*>(this);
};

}  // namespace pelton::broker::share_group
