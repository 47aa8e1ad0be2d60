// TransactionState: what the application's threads and the loop thread share about a producer's transaction. The
// application starts an operation and waits for its result, and TransactionDriver carries the operation out.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "client/producer/wait_budget.h"
#include "client/runtime/runtime.h"
#include "pelton/error.h"
#include "pelton/types.h"

namespace pelton::client::detail::produce {

struct TransactionOffsets {
  std::map<TopicPartition, CommittedOffset> offsets;
  GroupMetadata group;
};

class TransactionState {
 public:
  enum class Operation : uint8_t { kNone, kInit, kSendOffsets, kCommit, kAbort };
  struct Work {
    Operation operation = Operation::kNone;
    std::shared_ptr<const TransactionOffsets> offsets;
    Error failure;  // The transaction can no longer be committed.
  };

  explicit TransactionState(Signal& signal) : signal_(signal) {}

  // Any thread may call the following methods.
  Error begin();
  // Starts the operation, or joins it if an earlier call has not waited for its end.
  Error run(Operation operation, WaitBudget& budget, std::shared_ptr<const TransactionOffsets> offsets = nullptr);
  // A transaction does not end between these two calls. leave_send() follows even if enter_send() has failed.
  Error enter_send();
  void leave_send();
  // Allows nothing but an abort, if a transaction is open.
  void fail(const Error& error);
  // Returns whether a commit, an abort or a failure is waiting for the outstanding records.
  [[nodiscard]] bool draining() const { return !accepting_; }
  // Aborts an open transaction and refuses new operations.
  void close();

  // The following methods are for the loop thread.
  Work work();
  [[nodiscard]] bool sends_in_progress() const { return sends_ > 0; }
  // Does nothing if another operation has replaced this one.
  void finish(Operation operation, const Error& error);
  // Makes the present and all later calls fail.
  void fail_forever(const Error& error);

 private:
  enum class Phase : uint8_t { kUninitialized, kIdle, kOpen, kFatal };

  [[nodiscard]] Error check_start(Operation operation) const;
  [[nodiscard]] Error check_no_operation() const;
  [[nodiscard]] Error check_open() const;
  void publish();

  Signal& signal_;
  std::atomic<bool> accepting_{false};
  std::atomic<int32_t> sends_{0};

  std::mutex mutex_;  // It guards the remaining fields.
  std::condition_variable changed_;
  Phase phase_ = Phase::kUninitialized;
  Operation operation_ = Operation::kNone;  // It stays set until a caller has received the result.
  std::optional<Error> result_;
  std::shared_ptr<const TransactionOffsets> offsets_;
  Error failure_;
  bool closed_ = false;
};

}  // namespace pelton::client::detail::produce
