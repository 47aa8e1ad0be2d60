// ShareCoordinator is the state machine of one partition of __share_group_state. It serves the calls of
// share_state_channel.h with Apache Kafka's rules.
//
// It belongs to the shard that leads the partition, and lives for one load of the log. A call succeeds only when the
// records that it has written or read are committed.
#pragma once

#include <cstddef>

#include "broker/coordinator/runtime/state_machine.h"
#include "broker/coordinator/share_state/state_cleaner.h"
#include "broker/coordinator/share_state/state_context.h"
#include "broker/coordinator/share_state/state_table.h"

namespace pelton::broker::share_state {

// A share partition has at most this many ranges. Its snapshot then fits into a batch of the default size.
inline constexpr size_t kMaxRanges = 32'768;

// Returns kInvalidRequest with a message if no coordinator would accept the call.
share::StateResult check_call(const share::StateCall& call);

class ShareCoordinator final : public coordinator::StateMachine {
 public:
  using Callback = share::ShareStateChannel::Callback;

  ShareCoordinator(StateContext& context, coordinator::Environment& environment, coordinator::RecordWriter& writer,
                   MemoryGauge& memory);

  // `done` runs once, possibly inside the call.
  void submit(const share::StateCall& call, Callback done);
  void on_topic_deleted(Uuid topic_id) { cleaner_.on_topic_deleted(topic_id); }

  // The table includes changes that are not committed yet.
  [[nodiscard]] const StateTable& table() const { return table_; }

  bool replay(const coordinator::ReplayedRecord& record) override;
  void replay_transaction_end(int64_t /*producer_id*/, bool /*committed*/) override {}
  void committed(int64_t end) override { committed_end_ = end; }
  void loaded() override;
  void unloaded(proto::ErrorCode error) override;

 private:
  // `stored` is null if the share partition has no state.
  share::StateResult admit(const share::StateCall& call, const StoredState* stored);
  share::StateResult admit_ranges(const share::ShareState& change, const StoredState& stored);
  void encode_initial_state(const share::StateCall& call, const StoredState* stored);
  void encode_change(const share::ShareState& change, int32_t leader_epoch, const StoredState& stored);

  StateContext& context_;
  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  MemoryGauge& memory_;
  StateTable table_;
  StateCleaner cleaner_;
  int64_t committed_end_ = 0;
  // These members only keep their memory from one record to the next.
  coordinator::RecordBuffer records_;
  proto::Arena arena_{0};
  share::ShareKey replayed_key_;
};

}  // namespace pelton::broker::share_state
