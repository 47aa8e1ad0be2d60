#include "client/producer/transaction_state.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "client/producer/reporter.h"

namespace pelton::client::detail::produce {
namespace {

using Operation = TransactionState::Operation;

std::string method_of(Operation operation) {
  if (operation == Operation::kInit) return "init_transactions()";
  if (operation == Operation::kSendOffsets) return "send_offsets()";
  return operation == Operation::kCommit ? "commit_transaction()" : "abort_transaction()";
}

Error state_error(std::string message) { return {ErrorCode::kTransactionState, std::move(message)}; }

// The code is never retriable, because repeating the call cannot succeed.
Error abort_required(const Error& cause) {
  return {ErrorCode::kTransactionAbortable, "The transaction must be aborted: " + cause.message()};
}

bool same_offsets(const TransactionOffsets& a, const TransactionOffsets& b) {
  auto member = [](const GroupMetadata& of) { return std::tie(of.group_id, of.member_id, of.member_epoch); };
  auto fields = [](const auto& entry) {
    return std::tie(entry.first, entry.second.offset, entry.second.metadata, entry.second.leader_epoch);
  };
  return member(a.group) == member(b.group) && std::ranges::equal(a.offsets, b.offsets, {}, fields, fields);
}

}  // namespace

Error TransactionState::check_no_operation() const {
  if (closed_) return closed_error();
  if (phase_ == Phase::kFatal) return failure_;
  if (operation_ == Operation::kNone) return {};
  return state_error(method_of(operation_) + " has not returned its result yet; call it again if it has timed out");
}

Error TransactionState::check_open() const {
  if (phase_ == Phase::kUninitialized) return state_error("Call init_transactions() first");
  if (phase_ == Phase::kIdle) return state_error("No transaction is open; call begin_transaction() first");
  return {};
}

Error TransactionState::check_start(Operation operation) const {
  bool replaces = operation == Operation::kAbort && operation_ == Operation::kSendOffsets && phase_ == Phase::kOpen;
  if (Error error = check_no_operation(); error && !replaces) return error;
  if (operation == Operation::kInit) {
    return phase_ == Phase::kUninitialized ? Error() : state_error("init_transactions() has already succeeded");
  }
  if (Error error = check_open()) return error;
  return failure_ && operation != Operation::kAbort ? abort_required(failure_) : Error();
}

void TransactionState::publish() {
  accepting_ =
      phase_ == Phase::kOpen && !failure_ && (operation_ == Operation::kNone || operation_ == Operation::kSendOffsets);
  changed_.notify_all();
}

Error TransactionState::begin() {
  std::lock_guard lock(mutex_);
  if (Error error = check_no_operation()) return error;
  if (phase_ == Phase::kUninitialized) return check_open();
  if (phase_ == Phase::kOpen) return state_error("A transaction is already open; commit or abort it first");
  phase_ = Phase::kOpen;
  publish();
  return {};
}

Error TransactionState::run(Operation operation, WaitBudget& budget,
                            std::shared_ptr<const TransactionOffsets> offsets) {
  std::unique_lock lock(mutex_);
  if (operation_ != operation || (offsets && !same_offsets(*offsets, *offsets_))) {
    if (Error error = check_start(operation)) return error;
    operation_ = operation;
    offsets_ = std::move(offsets);
    result_.reset();
    publish();
    signal_.raise();
  }
  auto ended = [&] { return result_ || operation_ != operation; };
  if (budget.may_wait()) changed_.wait_until(lock, budget.deadline(), ended);
  if (!ended()) {
    std::string advice = "; it continues, so call it again for the result";
    if (!budget.may_wait()) return {ErrorCode::kWouldBlock, method_of(operation) + " must not wait here" + advice};
    return {ErrorCode::kTimedOut, method_of(operation) + " did not finish within max.block.ms" + advice};
  }
  if (operation_ != operation) {
    return closed_ ? closed_error() : state_error("Another thread has taken over from " + method_of(operation));
  }
  operation_ = Operation::kNone;
  Error result = std::exchange(result_, std::nullopt).value_or(Error());
  publish();
  return result;
}

Error TransactionState::enter_send() {
  // Either the loop thread sees this count, or this thread sees that the transaction is ending.
  ++sends_;
  if (accepting_) return {};
  std::lock_guard lock(mutex_);
  if (accepting_) return {};
  if (operation_ == Operation::kCommit && phase_ != Phase::kFatal)
    return state_error("The transaction is being committed");
  if (Error error = check_no_operation(); error && operation_ != Operation::kSendOffsets) return error;
  if (Error error = check_open()) return error;
  return phase_ == Phase::kFatal ? failure_ : abort_required(failure_);
}

void TransactionState::leave_send() {
  if (--sends_ == 0 && !accepting_) signal_.raise();
}

void TransactionState::fail(const Error& error) {
  // A record that was refused because of the transaction's state is not part of the transaction.
  if (error.code() == ErrorCode::kTransactionState) return;
  std::lock_guard lock(mutex_);
  if (phase_ != Phase::kOpen || failure_) return;
  failure_ = error;
  publish();
  signal_.raise();
}

void TransactionState::close() {
  std::lock_guard lock(mutex_);
  if (std::exchange(closed_, true)) return;
  if (phase_ == Phase::kOpen && (operation_ != Operation::kCommit || result_)) {
    operation_ = Operation::kAbort;
    result_.reset();
  }
  publish();
}

TransactionState::Work TransactionState::work() {
  std::lock_guard lock(mutex_);
  return {result_ ? Operation::kNone : operation_, offsets_, failure_};
}

void TransactionState::finish(Operation operation, const Error& error) {
  std::lock_guard lock(mutex_);
  if (operation == Operation::kNone || operation_ != operation || result_) return;
  result_ = error;
  if (error && phase_ == Phase::kOpen) {
    if (!failure_) failure_ = error;
    result_ = abort_required(failure_);
  } else if (!error && operation != Operation::kSendOffsets) {
    phase_ = Phase::kIdle;
    failure_ = {};
  }
  publish();
}

void TransactionState::fail_forever(const Error& error) {
  std::lock_guard lock(mutex_);
  if (std::exchange(phase_, Phase::kFatal) == Phase::kFatal) return;
  failure_ = error;
  if (operation_ != Operation::kNone && !result_) result_ = error;
  publish();
}

}  // namespace pelton::client::detail::produce
