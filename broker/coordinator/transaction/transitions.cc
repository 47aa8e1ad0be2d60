#include "broker/coordinator/transaction/transitions.h"

#include <algorithm>
#include <utility>

namespace pelton::broker::transaction {

using proto::ErrorCode;

namespace {

bool is_exhausted(int16_t epoch) { return epoch >= kLastClientEpoch; }

// Only a stored state can have the highest epoch together with an ongoing transaction.
int16_t bumped(int16_t epoch) { return epoch == INT16_MAX ? epoch : static_cast<int16_t>(epoch + 1); }

TransactionMetadata successor(const TransactionMetadata& current, TransactionState state, int64_t now_ms) {
  TransactionMetadata next = current;
  next.previous_producer_id = current.producer.id;
  next.next_producer_id = kNoProducerId;
  next.state = state;
  next.update_ms = now_ms;
  return next;
}

Transition prepare(const TransactionMetadata& current, bool commit, int16_t version, const TransitionInput& input) {
  bool bumps = version >= kEpochBumpVersion;
  bool rotates = bumps && is_exhausted(current.producer.epoch);
  if (rotates && input.unused_producer_id == kNoProducerId) return {.needs_producer_id = true};
  TransactionState state = commit ? TransactionState::kPrepareCommit : TransactionState::kPrepareAbort;
  TransactionMetadata next = successor(current, state, input.now_ms);
  next.client_version = bumps ? kEpochBumpVersion : int16_t{0};
  if (!current.ongoing()) next.start_ms = input.now_ms;
  if (rotates) next.next_producer_id = input.unused_producer_id;
  if (bumps) {
    next.last_epoch = current.producer.epoch;
    next.producer.epoch = bumped(current.producer.epoch);
  }
  return {.next = std::move(next)};
}

// The markers of this abort have a higher epoch than the producer, so its partitions reject its later batches.
Transition fence(const TransactionMetadata& current, const TransitionInput& input) {
  Transition transition = prepare(current, false, input.feature_level, input);
  if (input.feature_level < kEpochBumpVersion) {
    transition.next->producer.epoch = bumped(current.producer.epoch);
    transition.next->last_epoch = kNoEpoch;
  }
  return transition;
}

// Returns whether the producer missed the response that gave it the current epoch.
bool missed_last_bump(const TransactionMetadata& current, Producer producer) {
  if (producer.epoch != current.last_epoch) return false;
  return producer.id == current.producer.id ||
         (producer.id == current.previous_producer_id && is_exhausted(producer.epoch));
}

Transition decide_call(const TransactionMetadata* current, const InitCall& call, const TransitionInput& input) {
  bool retry = false;
  if (current != nullptr && call.expected && *call.expected != current->producer) {
    retry = missed_last_bump(*current, *call.expected);
    if (!retry) return {.error = ErrorCode::kProducerFenced};
  }
  if (current != nullptr && current->ongoing()) {
    // The client repeats its request and then gets an epoch above that of the abort.
    Transition transition = fence(*current, input);
    transition.error = ErrorCode::kConcurrentTransactions;
    // A producer that aborts its own transaction in this way must not be fenced by it.
    if (call.expected && transition.next) transition.next->last_epoch = current->producer.epoch;
    return transition;
  }
  bool new_id = current == nullptr || (!retry && is_exhausted(current->producer.epoch));
  if (new_id && input.unused_producer_id == kNoProducerId) return {.needs_producer_id = true};
  const TransactionMetadata before = current ? *current : TransactionMetadata{.producer = {input.unused_producer_id}};
  TransactionMetadata next = successor(before, TransactionState::kEmpty, input.now_ms);
  next.timeout_ms = call.timeout_ms;
  next.start_ms = -1;
  if (retry) {
    next.previous_producer_id = before.previous_producer_id;
  } else {
    next.last_epoch = call.expected ? before.producer.epoch : kNoEpoch;
    next.producer.epoch = bumped(before.producer.epoch);
    if (new_id) next.producer = {input.unused_producer_id, 0};
  }
  return {.next = std::move(next)};
}

Transition decide_call(const TransactionMetadata* current, const AddCall& call, const TransitionInput& input) {
  if (ErrorCode error = check_producer(current, call.producer); error != ErrorCode::kNone) return {.error = error};
  auto is_added = [&](const TransactionPartition& partition) { return current->contains(partition); };
  if (current->ongoing() && std::ranges::all_of(call.partitions, is_added)) return {};
  TransactionMetadata next = successor(*current, TransactionState::kOngoing, input.now_ms);
  if (!current->ongoing()) next.start_ms = input.now_ms;
  next.client_version = call.client_version;
  next.partitions.insert(next.partitions.end(), call.partitions.begin(), call.partitions.end());
  sort_distinct(next.partitions);
  return {.next = std::move(next)};
}

// A repeated EndTxn succeeds if the latest transaction ended in the same way.
Transition repeat_end(const TransactionMetadata& current, bool commit) {
  bool same = current.state == (commit ? TransactionState::kCompleteCommit : TransactionState::kCompleteAbort);
  return {.error = same ? ErrorCode::kNone : ErrorCode::kInvalidTxnState};
}

// With an epoch bump for each transaction, a repeated EndTxn has the epoch before the current one.
bool ended_latest_transaction(const TransactionMetadata& current, Producer producer) {
  if (current.state != TransactionState::kCompleteCommit && current.state != TransactionState::kCompleteAbort)
    return false;
  if (producer.id == current.producer.id) return producer.epoch >= 0 && producer.epoch + 1 == current.producer.epoch;
  return producer.id >= 0 && producer == Producer{current.previous_producer_id, kLastClientEpoch} &&
         current.producer.epoch == 0;
}

Transition decide_call(const TransactionMetadata* current, const EndCall& call, const TransitionInput& input) {
  bool bumps = call.client_version >= kEpochBumpVersion;
  if (bumps && current != nullptr && ended_latest_transaction(*current, call.producer))
    return repeat_end(*current, call.commit);
  if (ErrorCode error = check_producer(current, call.producer); error != ErrorCode::kNone) return {.error = error};
  if (current->ongoing()) return prepare(*current, call.commit, call.client_version, input);
  if (!bumps) return repeat_end(*current, call.commit);
  // The client cannot know whether a failed Produce added its partition, so it may abort without a transaction.
  if (call.commit) return {.error = ErrorCode::kInvalidTxnState};
  return prepare(*current, false, call.client_version, input);
}

Transition decide_call(const TransactionMetadata* current, const TimeoutCall& call, const TransitionInput& input) {
  bool same = current != nullptr && current->ongoing() && current->producer == call.producer &&
              current->start_ms == call.start_ms;
  return same ? fence(*current, input) : Transition{};
}

}  // namespace

Transition decide(const TransactionMetadata* current, const Call& call, const TransitionInput& input) {
  return std::visit([&](const auto& alternative) { return decide_call(current, alternative, input); }, call);
}

TransactionMetadata completed(const TransactionMetadata& prepared, int64_t now_ms) {
  bool commit = prepared.state == TransactionState::kPrepareCommit;
  TransactionMetadata next =
      successor(prepared, commit ? TransactionState::kCompleteCommit : TransactionState::kCompleteAbort, now_ms);
  next.producer = prepared.client_producer();
  next.partitions.clear();
  return next;
}

ErrorCode check_producer(const TransactionMetadata* current, Producer producer) {
  if (current == nullptr) return ErrorCode::kInvalidProducerIdMapping;
  Producer expected = current->client_producer();
  if (producer.id != expected.id) {
    return producer.id == current->producer.id ? ErrorCode::kProducerFenced : ErrorCode::kInvalidProducerIdMapping;
  }
  return producer.epoch == expected.epoch && producer.epoch <= kLastClientEpoch ? ErrorCode::kNone
                                                                                : ErrorCode::kProducerFenced;
}

}  // namespace pelton::broker::transaction
