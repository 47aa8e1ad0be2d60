#include "broker/coordinator/share_state/share_coordinator.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace pelton::broker::share_state {

using proto::ErrorCode;
using share::ShareState;
using share::StateCall;
using share::StateOperation;
using share::StateResult;

namespace {

// It holds the result of a call until the commit, and owns itself until the runtime calls it.
class PendingResult final : public coordinator::Continuation {
 public:
  PendingResult(ShareState state, ShareCoordinator::Callback done) : state_(std::move(state)), done_(std::move(done)) {}

  void done(ErrorCode error) override {
    const std::unique_ptr<PendingResult> self(this);
    done_(error == ErrorCode::kNone ? StateResult{.state = std::move(state_)} : StateResult{error});
  }

 private:
  ShareState state_;
  ShareCoordinator::Callback done_;
};

StateResult invalid_call(const char* message) { return {ErrorCode::kInvalidRequest, message}; }

StateResult out_of_state_memory() {
  return {ErrorCode::kCoordinatorNotAvailable, "The share coordinator has reached its memory limit."};
}

bool has_leader_epoch(const StateCall& call) {
  return call.operation == StateOperation::kRead || call.operation == StateOperation::kWrite;
}

bool has_state_epoch(const StateCall& call) {
  return call.operation == StateOperation::kInitialize || call.operation == StateOperation::kWrite;
}

// Writes may arrive out of order. The count belongs to its start offset, above which it only grows.
int32_t merged_complete_count(const ShareState& change, const StoredState& stored) {
  if (change.start_offset < stored.start_offset) return stored.delivery_complete_count;
  if (change.start_offset > stored.start_offset) return change.delivery_complete_count;
  return std::max(change.delivery_complete_count, stored.delivery_complete_count);
}

}  // namespace

StateResult check_call(const StateCall& call) {
  if (call.key.group_id.empty() || call.key.group_id.size() > INT16_MAX) return invalid_call("Invalid group id.");
  if (call.key.partition < 0) return invalid_call("The partition id cannot be a negative number.");
  if (has_leader_epoch(call) && call.state.leader_epoch < 0) {
    return invalid_call("The leader epoch cannot be a negative number.");
  }
  if (has_state_epoch(call) && call.state.state_epoch < 0) {
    return invalid_call("The state epoch cannot be a negative number.");
  }
  if (call.state.batches.size() > kMaxRanges) return invalid_call("The write has too many state batches.");
  if (!std::ranges::all_of(call.state.batches, is_valid_batch)) return invalid_call("A state batch is invalid.");
  return {};
}

ShareCoordinator::ShareCoordinator(StateContext& context, coordinator::Environment& environment,
                                   coordinator::RecordWriter& writer, MemoryGauge& memory)
    : context_(context),
      environment_(environment),
      writer_(writer),
      memory_(memory),
      table_(memory),
      cleaner_(context, environment, writer, table_) {}

void ShareCoordinator::submit(const StateCall& call, Callback done) {
  const StoredState* stored = table_.find(call.key);
  if (StateResult refusal = admit(call, stored); refusal.error != ErrorCode::kNone) return done(std::move(refusal));
  ShareState result;
  records_.clear();
  switch (call.operation) {
    case StateOperation::kInitialize:
      encode_initial_state(call, stored);
      break;
    case StateOperation::kRead:
      // The record is written even if the epoch is not new. Its commit proves that no other coordinator has taken over.
      encode_change(stored->summary(), call.state.leader_epoch, *stored);
      result = stored->summary();
      result.leader_epoch = call.state.leader_epoch;
      result.batches = stored->ranges.batches();
      break;
    case StateOperation::kWrite:
      encode_change(call.state, stored->leader_epoch, *stored);
      break;
    case StateOperation::kDelete:
      if (stored != nullptr) encode_record(call.key, {.type = StateRecord::Type::kTombstone}, arena_, records_);
      break;
    case StateOperation::kSummary:
      if (stored != nullptr) result = stored->summary();
      break;
  }
  // A call that waits in vain would occupy a connection that its broker needs for other partitions.
  const bool waits =
      !records_.empty() || (stored != nullptr ? stored->last_position + 1 : table_.end()) > committed_end_;
  if (waits && writer_.stalled()) return done({ErrorCode::kCoordinatorNotAvailable});
  auto* pending = new PendingResult(std::move(result), std::move(done));
  if (!records_.empty()) return writer_.write(records_, coordinator::Replay::kYes, pending);
  stored != nullptr ? writer_.after_commit(stored->last_position, *pending) : writer_.after_pending(*pending);
}

// The order of the checks is Apache Kafka's.
StateResult ShareCoordinator::admit(const StateCall& call, const StoredState* stored) {
  if (StateResult checked = check_call(call); checked.error != ErrorCode::kNone) return checked;
  if (stored == nullptr && has_leader_epoch(call)) {
    return invalid_call(call.operation == StateOperation::kRead
                            ? "Read operation on uninitialized share partition not allowed."
                            : "Write operation on uninitialized share partition not allowed.");
  }
  if (has_leader_epoch(call) && call.state.leader_epoch < stored->leader_epoch) {
    return {ErrorCode::kFencedLeaderEpoch, "A leader with a later epoch has read the state."};
  }
  if (has_state_epoch(call) && stored != nullptr && call.state.state_epoch < stored->state_epoch) {
    return {ErrorCode::kFencedStateEpoch, "The state has been initialized with a later epoch."};
  }
  // Apache Kafka accepts this write. It comes from a deleted group of the same id, and could make the new one skip
  // records.
  if (call.operation == StateOperation::kWrite && call.state.state_epoch > stored->state_epoch) {
    return {ErrorCode::kFencedStateEpoch, "The state has been initialized with another epoch."};
  }
  if (call.key.partition >= context_.partition_count(call.key.topic_id)) {
    return {ErrorCode::kUnknownTopicOrPartition, "This server does not host this topic-partition."};
  }
  if (call.operation == StateOperation::kWrite) return admit_ranges(call.state, *stored);
  const bool is_new = call.operation == StateOperation::kInitialize && stored == nullptr;
  if (is_new && !memory_.admits(StateTable::bytes_for(call.key), is_new)) return out_of_state_memory();
  return {};
}

// Each batch adds at most two ranges. Only near a limit is the exact result computed, so that a write that advances the
// start offset or joins ranges still succeeds there.
StateResult ShareCoordinator::admit_ranges(const ShareState& change, const StoredState& stored) {
  const size_t before = stored.ranges.size();
  const size_t growth = 2 * change.batches.size();
  if (before + growth <= kMaxRanges && growth * StateTable::kBytesPerRange <= memory_.room()) return {};
  StateRanges merged = stored.ranges;
  merged.merge(change.batches, std::max(change.start_offset, stored.start_offset));
  if (merged.size() <= before) return {};
  if (merged.size() > kMaxRanges) return invalid_call("The share partition would have too many state batches.");
  return memory_.admits((merged.size() - before) * StateTable::kBytesPerRange) ? StateResult{} : out_of_state_memory();
}

// The snapshot keeps the leader epoch, so that earlier leaders stay fenced when the older records have been pruned.
void ShareCoordinator::encode_initial_state(const StateCall& call, const StoredState* stored) {
  const int64_t start_offset = std::max<int64_t>(call.state.start_offset, -1);
  const int64_t now_ms = environment_.wall_ms();
  const StateRecord record{.type = StateRecord::Type::kSnapshot,
                           .state = {.state_epoch = call.state.state_epoch,
                                     .leader_epoch = stored != nullptr ? stored->leader_epoch : 0,
                                     .start_offset = start_offset,
                                     .delivery_complete_count = start_offset == -1 ? -1 : 0},
                           .snapshot_epoch = stored != nullptr ? next_epoch(stored->snapshot_epoch) : 0,
                           .create_ms = now_ms,
                           .write_ms = now_ms};
  encode_record(call.key, record, arena_, records_);
}

void ShareCoordinator::encode_change(const ShareState& change, int32_t leader_epoch, const StoredState& stored) {
  StateRecord record{.type = StateRecord::Type::kUpdate,
                     .state = {.state_epoch = stored.state_epoch,
                               .leader_epoch = leader_epoch,
                               .start_offset = std::max(change.start_offset, stored.start_offset),
                               .delivery_complete_count = merged_complete_count(change, stored)},
                     .snapshot_epoch = stored.snapshot_epoch};
  if (stored.updates >= context_.config().updates_per_snapshot) {
    const int64_t now_ms = environment_.wall_ms();
    StateRecord snapshot{StateRecord::Type::kSnapshot, record.state, next_epoch(stored.snapshot_epoch), now_ms, now_ms};
    StateRanges merged = stored.ranges;
    merged.merge(change.batches, record.state.start_offset);
    snapshot.state.batches = merged.batches();
    encode_record(*stored.key, snapshot, arena_, records_);
    // With a low max.message.bytes, updates go on until the state has shrunk.
    if (writer_.fits(records_)) return;
    records_.clear();
  }
  StateRanges changed;
  changed.merge(change.batches, record.state.start_offset);
  record.state.batches = changed.batches();
  encode_record(*stored.key, record, arena_, records_);
}

bool ShareCoordinator::replay(const coordinator::ReplayedRecord& record) {
  const std::optional<StateRecord> decoded = decode_record(record.key, record.value, arena_, replayed_key_);
  if (decoded) table_.apply(replayed_key_, *decoded, record.offset);
  return decoded.has_value();
}

void ShareCoordinator::loaded() {
  memory_.accept_usage();
  committed_end_ = table_.end();
  cleaner_.start();
}

void ShareCoordinator::unloaded(ErrorCode /*error*/) {
  cleaner_.stop();
  table_.clear();
}

}  // namespace pelton::broker::share_state
