// How a transaction coordinator runs calls, and parks them while their transactional id is busy.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "broker/coordinator/transaction/transaction_coordinator.h"
#include "reactor/base/event_log.h"

namespace pelton::broker::transaction {

using proto::ErrorCode;

namespace {

// It covers the overhead of a record in its batch, and the fields that a Prepare record may add to an Ongoing record.
constexpr size_t kPrepareHeadroomBytes = 96;

}  // namespace

void TransactionCoordinator::submit(std::string_view id, Call call, Callback done) {
  if (id.empty() || id.size() > kMaxTransactionalIdBytes) return done(ErrorCode::kInvalidRequest, {});
  run(id, {std::move(call), std::move(done)});
}

ErrorCode TransactionCoordinator::verify(std::string_view id, Producer producer,
                                         const TransactionPartition& partition) const {
  if (id.empty()) return ErrorCode::kInvalidRequest;
  const TransactionMetadata* metadata = find(id);
  if (ErrorCode error = check_producer(metadata, producer); error != ErrorCode::kNone) return error;
  // A verification is never parked, because its late batch could then join the producer's next transaction.
  if (metadata->ending()) return ErrorCode::kConcurrentTransactions;
  return metadata->contains(partition) ? ErrorCode::kNone : ErrorCode::kTransactionAbortable;
}

void TransactionCoordinator::run(std::string_view id, PendingCall pending) {
  Entry* entry = find_entry(id);
  const TransactionMetadata* current = entry != nullptr ? &entry->metadata : nullptr;
  Transition transition;
  if (entry == nullptr || !(current->ending() || entry->batching)) {
    transition =
        decide(current, pending.call, {environment_.wall_ms(), context_.feature_level(), pending.unused_producer_id});
  } else {
    // Waiting does not help a fenced producer to add a partition.
    if (const auto* add = std::get_if<AddCall>(&pending.call))
      transition.error = check_producer(current, add->producer);
    // A late copy of the EndTxn would end the next transaction if it ran after that one's first addition.
    auto is_addition = [](const PendingCall& parked) { return std::holds_alternative<AddCall>(parked.call); };
    if (std::holds_alternative<EndCall>(pending.call) && current->ending() &&
        std::ranges::any_of(entry->parked, is_addition)) {
      transition.error = ErrorCode::kConcurrentTransactions;
    }
    if (transition.error == ErrorCode::kNone) return park(*entry, std::move(pending));
  }
  if (transition.needs_producer_id) return run_with_producer_id(id, std::move(pending));
  if (transition.next) {
    if (ErrorCode error = writer_.write_error(); error != ErrorCode::kNone) return pending.done(error, {});
    if (ErrorCode error = admit(id, entry, *transition.next); error != ErrorCode::kNone) return pending.done(error, {});
    entry = store(id, *transition.next);
    if (entry == nullptr) return pending.done(ErrorCode::kUnknownServerError, {});
    after_store(*entry, pending.call);
  }
  Producer producer = entry != nullptr ? entry->metadata.client_producer() : Producer{};
  when_confirmed(id, transition.error,
                 [result = transition.error, producer, done = std::move(pending.done)](ErrorCode error) mutable {
                   if (error == ErrorCode::kNone) error = result;
                   done(error, error == ErrorCode::kNone ? producer : Producer{});
                 });
}

// A rejection ends the producer or its transaction, and a deposed coordinator would base it on outdated state. Only a
// commit proves that there is no successor. The tombstone changes nothing, because no producer can have the empty id.
void TransactionCoordinator::when_confirmed(std::string_view id, ErrorCode result, coordinator::ErrorCallback done) {
  const bool rejects = result != ErrorCode::kNone && result != ErrorCode::kConcurrentTransactions;
  if (!rejects || !context_.has_other_brokers()) return when_committed(id, std::move(done));
  records_.clear();
  add_transaction_tombstone(records_, "");
  writer_.write(records_, coordinator::Replay::kNo, std::move(done));
}

// Only a new id or an addition is ever rejected, so that a transaction can always end.
ErrorCode TransactionCoordinator::admit(std::string_view id, const Entry* entry, const TransactionMetadata& next) {
  if (entry != nullptr && !next.ongoing()) return ErrorCode::kNone;
  const bool is_new = entry == nullptr;
  const size_t bytes = memory_of(id, next) - (is_new ? 0 : entry->charge.bytes());
  if (!memory_.admits(bytes, is_new)) return ErrorCode::kCoordinatorLoadInProgress;
  static const std::string headroom(kPrepareHeadroomBytes, ' ');
  records_.clear();
  add_transaction_record(records_, id, next, context_.feature_level());
  add_transaction_tombstone(records_, headroom);
  return writer_.fits(records_) ? ErrorCode::kNone : ErrorCode::kUnknownServerError;
}

void TransactionCoordinator::after_store(Entry& entry, const Call& call) {
  if (std::holds_alternative<TimeoutCall>(call)) {
    ++counters_.timeouts;
    static constinit EventKind timed_out{"transaction_timed_out", "Aborting a transaction after its timeout"};
    if (timed_out.admit()) {
      timed_out.log({{"transactional_id", entry.id},
                     {"producer_id", entry.metadata.producer.id},
                     {"timeout_ms", entry.metadata.timeout_ms},
                     {"partitions", entry.metadata.partitions.size()}});
    }
  }
  if (entry.metadata.ending()) return send_markers_when_prepared(entry);
  if (entry.metadata.partitions.size() < kBatchAdditionsFrom) return;
  entry.batching = true;
  when_committed(entry.id, [this, &entry, active = std::weak_ptr(active_)](ErrorCode) {
    if (active.expired()) return;
    entry.batching = false;
    run_parked(entry);
  });
}

// The call is decided again when the id arrives, so other calls for the transactional id may run meanwhile.
void TransactionCoordinator::run_with_producer_id(std::string_view id, PendingCall pending) {
  if (waiting_calls_ >= kMaxWaitingCalls) return pending.done(ErrorCode::kCoordinatorLoadInProgress, {});
  ++waiting_calls_;
  context_.channel().next_producer_id([this, active = std::weak_ptr(active_), id = std::string(id),
                                       pending = std::move(pending)](ErrorCode error, int64_t producer_id) mutable {
    if (active.expired()) return pending.done(ErrorCode::kNotCoordinator, {});
    --waiting_calls_;
    if (error != ErrorCode::kNone || producer_id < 0) return pending.done(ErrorCode::kCoordinatorNotAvailable, {});
    pending.unused_producer_id = producer_id;
    run(id, std::move(pending));
  });
}

void TransactionCoordinator::park(Entry& entry, PendingCall pending) {
  if (waiting_calls_ >= kMaxWaitingCalls) return pending.done(ErrorCode::kConcurrentTransactions, {});
  ++waiting_calls_;
  if (entry.parked.empty()) start_timer(entry.parked_timer, kMaxParkedMs);
  entry.parked.push_back(std::move(pending));
}

std::vector<TransactionCoordinator::PendingCall> TransactionCoordinator::take_parked(Entry& entry) {
  environment_.timers().cancel(entry.parked_timer);
  waiting_calls_ -= entry.parked.size();
  return std::exchange(entry.parked, {});
}

void TransactionCoordinator::run_parked(Entry& entry) {
  std::vector<PendingCall> calls = take_parked(entry);
  // The first addition also stores the partitions of those directly behind it, which then have nothing to write.
  if (AddCall* first = calls.empty() ? nullptr : std::get_if<AddCall>(&calls.front().call)) {
    for (size_t i = 1; i < calls.size(); ++i) {
      const auto* add = std::get_if<AddCall>(&calls[i].call);
      if (add == nullptr || add->producer != first->producer || add->client_version != first->client_version) break;
      first->partitions.insert(first->partitions.end(), add->partitions.begin(), add->partitions.end());
    }
  }
  for (PendingCall& pending : calls) run(entry.id, std::move(pending));
}

void TransactionCoordinator::fail_parked(Entry& entry, ErrorCode error) {
  for (PendingCall& pending : take_parked(entry)) pending.done(error, {});
}

}  // namespace pelton::broker::transaction
