// The contract between the coordinator runtime and what it runs (groups and
// transactions): an event gives records, records are written, what waits for them is told when they
// are committed; hard state changes only by replaying records.
//
// Everything here belongs to the coordinator partition's owner shard.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/core/shard/transaction_channel.h"
#include "proto/messages/error_code.h"
#include "reactor/base/bytes.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::storage {
enum class TransactionStanding;  // storage/log/core/log.h
}

namespace pelton::broker::coordinator {

// Told once how a write ended. Whoever implements it says who owns it: the runtime does not touch
// it after done().
class Continuation {
 public:
  // kNone: committed. Otherwise the error for the client.
  virtual void done(proto::ErrorCode error) = 0;

 protected:
  ~Continuation() = default;
};

// Wraps a callback in a continuation that frees itself when it is called. Pass it to the runtime exactly once.
Continuation& continue_with(ErrorCallback callback);

struct Producer {
  int64_t id = -1;
  int16_t epoch = -1;

  friend bool operator==(const Producer&, const Producer&) = default;
};

enum class Replay : uint8_t {
  kNo,   // the state already is what the records say, or takes it over when they are committed
  kYes,  // replayed at once; taken back if the write fails, by loading the log again
};

// Where a state machine puts the records of an event. Several events share a batch.
class RecordWriter {
 public:
  // `then` may be nullptr; it is not called from inside write() when there are records. Records too
  // large for one batch are not written and not replayed; `then` gets kUnknownServerError.
  virtual void write(const RecordBuffer& records, Replay replay, Continuation* then) = 0;
  // Acts like write() for SteppedBatch, which announces and replays the records itself. `batch` has room for a header,
  // followed by at least one uncompressed record. Returns the position of the first record if the batch was written.
  virtual std::optional<int64_t> write_ahead(std::vector<uint8_t> batch, int32_t count, Continuation& then) = 0;
  // Returns an error while the partition has too few in-sync replicas, no disk space, or too many uncommitted writes.
  // A write with a continuation then gets this error and is neither appended nor replayed. Other writes are accepted
  // and wait.
  virtual proto::ErrorCode write_error() const = 0;
  // Returns false if the records are certainly too large. It is cheap, and write() makes the exact check.
  virtual bool fits(const RecordBuffer& records) const = 0;
  // Calls `then` when everything written so far is committed: at once if nothing is pending.
  virtual void after_pending(Continuation& then) = 0;
  // Calls `then` when the written record with this ReplayedRecord::offset is committed: at once if it is, or for -1.
  virtual void after_commit(int64_t position, Continuation& then) = 0;
  // Returns an offset of the log that is not later than the committed record at `position`.
  virtual int64_t offset_before(int64_t position) const { return position; }
  // Returns true if uncommitted records cannot be expected to be committed soon, so that a read should not wait.
  virtual bool stalled() const = 0;
  // Like write(), for records that need not be in one batch; replayed at once. Whoever waits for them calls
  // after_pending(). False: some are too large for any batch, and were left out.
  virtual bool write_each(const RecordBuffer& records) = 0;

  // These two take a callback instead of a continuation. It runs exactly once. If the coordinator is unloaded, it runs
  // with an error after StateMachine::unloaded() and before the state machine is destroyed.
  void write(const RecordBuffer& records, Replay replay, ErrorCallback then) {
    write(records, replay, &continue_with(std::move(then)));
  }
  void after_commit(int64_t position, ErrorCallback then) { after_commit(position, continue_with(std::move(then))); }

  // Writes at least one record in a batch of the producer's transaction, and replays the records. If the log knows a
  // later epoch of the producer, nothing is written and `then` gets kInvalidProducerEpoch.
  virtual void write_transactional(const RecordBuffer& records, Producer producer, Continuation& then) = 0;
  // Writes the marker and replays it. If it is stale, nothing is written and `then` gets kInvalidProducerEpoch or
  // kTransactionCoordinatorFenced.
  virtual void write_marker(const Marker& marker, Continuation& then) = 0;
  virtual storage::TransactionStanding transaction_standing(Producer producer) const = 0;

  virtual int32_t partition_index() const = 0;
  // Returns the epoch in which this coordinator was elected. It does not change while the state machine exists.
  virtual int32_t leader_epoch() const = 0;

 protected:
  ~RecordWriter() = default;
};

// Does a part of some long work, and returns true when all of it is done.
using SteppedWork = std::move_only_function<bool(WorkStep& step)>;

// The machine's clock, timers and randomness; by hand in tests.
class Environment {
 public:
  virtual TimerWheel& timers() = 0;
  virtual WorkBudget& budget() = 0;
  virtual uint64_t now_ns() = 0;
  virtual int64_t wall_ms() = 0;
  virtual uint64_t random() = 0;
  // Runs `work` on the worker pool and then `done` on the shard, never inside the call. Both are destroyed on the
  // shard. `work` may use only what it owns. The state machine may be gone when `done` runs, and both are dropped if
  // the event loop ends first. Returns false, and runs neither, if the pool is full or the broker is stopping.
  virtual bool offload(std::move_only_function<void()> work, std::move_only_function<void()> done) = 0;
  // Frees the large state of an unloaded machine as deferred work. `work` owns that state, and may be dropped.
  virtual void dispose(SteppedWork work) = 0;

 protected:
  ~Environment() = default;
};

struct ReplayedRecord {
  int64_t offset = -1;
  int64_t producer_id = -1;  // of a transaction, when not -1
  Bytes key;
  std::optional<Bytes> value;
};

class StateMachine {
 public:
  virtual ~StateMachine() = default;
  // False: the record cannot be read, and has changed nothing; the load goes on behind it.
  virtual bool replay(const ReplayedRecord& record) = 0;
  // The marker that ends a transaction's records.
  virtual void replay_transaction_end(int64_t producer_id, bool committed) = 0;
  // These two announce a record or a marker that is being written, before it is replayed. A load does not call them.
  virtual void before_write(const ReplayedRecord& /*record*/) {}
  virtual void before_marker(int64_t /*producer_id*/, int64_t /*position*/) {}
  // The records before this position are committed. Their waiters are called afterwards.
  virtual void committed(int64_t /*end*/) {}
  // The whole log was replayed: timers may start.
  virtual void loaded() = 0;
  // Answers everything that waits, with `error`, and forgets its state. Continuations that it gave
  // are still called afterwards.
  virtual void unloaded(proto::ErrorCode error) = 0;
};

class StateMachineFactory {
 public:
  virtual std::unique_ptr<StateMachine> make(RecordWriter& writer) = 0;

 protected:
  ~StateMachineFactory() = default;
};

}  // namespace pelton::broker::coordinator
