// The calls from partition leaders and group coordinators to the share coordinator, which stores the delivery state of
// share partitions.
//
// Each call corresponds to a request between Apache Kafka brokers and carries only values, so the other side may be
// another shard or another broker. Each shard has its own channel. A callback runs once, on the calling shard and
// never inside the call. It may outlive its caller, and is dropped if the event loop ends first.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "proto/messages/error_code.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::share {

// It names a share partition: one partition as one share group consumes it.
struct ShareKey {
  std::string group_id;
  Uuid topic_id;
  int32_t partition = 0;

  friend auto operator<=>(const ShareKey&, const ShareKey&) = default;
};

// The values are those of Apache Kafka's records. kAcquired is never stored.
enum class DeliveryState : int8_t { kAvailable = 0, kAcquired = 1, kAcknowledged = 2, kArchiving = 3, kArchived = 4 };

struct StateBatch {
  int64_t first_offset = 0;
  int64_t last_offset = 0;
  DeliveryState state = DeliveryState::kAvailable;
  int16_t delivery_count = 0;

  friend bool operator==(const StateBatch&, const StateBatch&) = default;
};

struct ShareState {
  int32_t state_epoch = 0;
  int32_t leader_epoch = 0;
  int64_t start_offset = -1;             // With -1, the leader applies share.auto.offset.reset.
  int32_t delivery_complete_count = -1;  // It counts the finished records above the start offset. -1 means unknown.
  std::vector<StateBatch> batches;
};

enum class StateOperation : uint8_t {
  kInitialize,  // It uses the state epoch and the start offset.
  kRead,        // It uses the leader epoch, and fences the leaders of earlier epochs.
  kWrite,       // It uses all fields. The batches are only the ranges that have changed.
  kDelete,
  kSummary,  // Its result has no batches.
};

struct StateCall {
  StateOperation operation = StateOperation::kRead;
  ShareKey key;
  ShareState state;
};

struct StateResult {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  std::string message;
  ShareState state;  // Only kRead and kSummary set it.
};

class ShareStateChannel {
 public:
  using Callback = std::move_only_function<void(StateResult result)>;

  // Creates __share_group_state if it is missing, and retries for a bounded time while the coordinator is unavailable.
  // Success means that the change, or the state that was read, is committed. A call that fails with a retriable error
  // may still take effect. Calls are not ordered, so a caller keeps at most one change of a key in flight.
  virtual void call(StateCall call, Callback done) = 0;
  // Serves a call that another broker has sent. A channel that can forward or retry calls does neither with it.
  virtual void serve(StateCall received, Callback done) { call(std::move(received), std::move(done)); }

 protected:
  ~ShareStateChannel() = default;
};

}  // namespace pelton::broker::share
