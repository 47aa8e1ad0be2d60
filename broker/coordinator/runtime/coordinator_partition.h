// CoordinatorPartition: the runtime of one partition of a coordinator's topic: loads its log into a
// state machine, turns the machine's events into batches, and tells what waits when they are
// committed.
//
//   NotLoaded --start_loading--> Loading --load_slice--> Active
//                                    \-> Failed            \-- a write failed --> NotLoaded, to be
//                                    loaded again
//
// Owner shard: the partition's. Lifetime: the log outlives it.
// Invariants: records reach the log in the order of write(). While a batch is not committed its
// bytes stay. All events of a turn share a batch as far as they fit. What waits is bounded, in
// number (see error()) and in time (see WriteOptions). A batch that the log refuses for lack of space is held, with all
// later ones, and appended again, because dropping the state would interrupt every other group or producer.
//
// An event whose records may exceed max.message.bytes gets a batch of its own, which is encoded and compressed before
// the records are replayed. The size after compression decides, as in Apache Kafka. A load reads up to 1 MiB at a time,
// and can pause after any record.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/coordinator/runtime/coordinator_log.h"
#include "broker/coordinator/runtime/log_replay.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "proto/compression/compression.h"
#include "proto/records/batch_builder.h"

namespace pelton::broker::coordinator {

class CoordinatorPartition;

// Who drives the partitions of a shard.
class CoordinatorHost {
 public:
  // flush() should be called at the end of this turn.
  virtual void wants_flush(CoordinatorPartition& partition) = 0;
  // A write failed and everything that waited was answered; load it again.
  virtual void wants_reload(CoordinatorPartition& partition) = 0;

 protected:
  ~CoordinatorHost() = default;
};

struct WriteOptions {
  proto::Codec codec = proto::Codec::kNone;
  // What waits longer for its commit is told so; its records may be committed later all the same.
  int32_t timeout_ms = 5'000;
};

class CoordinatorPartition final : public RecordWriter {
 public:
  CoordinatorPartition(CoordinatorHost& host, Environment& environment,
                       StateMachineFactory& factory, std::unique_ptr<CoordinatorLog> log,
                       const WriteOptions& options);
  ~CoordinatorPartition();
  CoordinatorPartition(const CoordinatorPartition&) = delete;
  CoordinatorPartition& operator=(const CoordinatorPartition&) = delete;

  enum class State { kNotLoaded, kLoading, kActive, kFailed };
  State state() const { return state_; }
  // What a request gets now: kNone when active and with room for another event.
  proto::ErrorCode error() const;
  // The same for one that waits for nothing: kNone when active.
  proto::ErrorCode load_error() const;
  // The machine; active only.
  StateMachine& machine() { return *machine_; }

  // True when it began; false while writes are still out (wants_reload comes again).
  bool start_loading();
  // Replays up to `max_bytes` of the log (at least a batch), until `step` must yield. Returns
  // whether loading is over, then active or failed.
  bool load_slice(size_t max_bytes, WorkStep* step = nullptr);
  // Returns true if the next call continues a slice that is in memory.
  bool has_slice() const { return replay_ && replay_->has_slice(); }
  // Returns the offset at which the next slice of a load begins.
  int64_t load_offset() const { return replay_ ? replay_->next_offset() : log_->start_offset(); }
  const std::string& failure() const { return failure_; }
  // Of the last load: records and batches that nobody can read, and what was wrong with the first.
  uint64_t passed_over() const { return passed_over_; }
  const std::string& first_passed_over() const { return first_passed_over_; }

  // --- RecordWriter ---
  using RecordWriter::after_commit;
  using RecordWriter::write;
  void write(const RecordBuffer& records, Replay replay, Continuation* then) override;
  std::optional<int64_t> write_ahead(std::vector<uint8_t> batch, int32_t count, Continuation& then) override;
  proto::ErrorCode write_error() const override;
  bool fits(const RecordBuffer& records) const override;
  void after_pending(Continuation& then) override;
  void after_commit(int64_t position, Continuation& then) override;
  int64_t offset_before(int64_t position) const override { return position - max_position_lead_; }
  bool stalled() const override;
  bool write_each(const RecordBuffer& records) override;
  void write_transactional(const RecordBuffer& records, Producer producer, Continuation& then) override;
  void write_marker(const Marker& marker, Continuation& then) override;
  storage::TransactionStanding transaction_standing(Producer producer) const override;
  int32_t partition_index() const override { return log_->partition_index(); }
  int32_t leader_epoch() const override { return log_->leader_epoch(); }

  // Hands what was written in this turn to the log.
  void flush();
  // Answers everything that waits with `error` and forgets the state. Before the log goes.
  void unload(proto::ErrorCode error);

  // Returns whether the log may still read the bytes of a batch. The object must live until it no longer does.
  bool has_writes() const { return !writes_.empty(); }

  static constexpr size_t kMaxPending = 10'000;
  // Batches outlast the timeout of their waiters, so they need a limit of their own while replication is stalled.
  static constexpr size_t kMaxUncommittedBytes = size_t{32} << 20;

 private:
  // A batch that is not committed yet, and what waits for it.
  struct Write {
    CoordinatorPartition* owner;
    CommitWaiter waiter;
    std::vector<uint8_t> bytes;
    std::vector<Continuation*> waiting;
    uint64_t deadline_ns = 0;
    uint64_t written_ns = 0;
    int64_t end = 0;  // This is the position after its last record.
    int16_t transaction_version = 0;
    bool held = false;  // The log has refused the batch.
  };

  // The shard compresses the records of one event itself, and loading has to decompress them.
  static constexpr size_t kMaxBytesToCompress = size_t{64} << 20;

  bool may_fit(size_t payload_bytes) const;
  // Adds the records in [first, end) to one batch. Returns false, and changes nothing, if no batch can hold them.
  bool add(const RecordBuffer& records, size_t first, size_t end, Replay replay);
  bool build_alone(const RecordBuffer& records, size_t first, size_t end, std::vector<uint8_t>& bytes,
                   Producer producer = {}) const;
  // Compresses a batch of write_ahead() and fills its header. Returns false if it is too large.
  bool finish_batch(std::vector<uint8_t>& batch, int32_t count) const;
  // Appends a batch of a transaction behind everything written so far. Returns whether the log accepted it.
  bool append_alone(std::unique_ptr<Write> write, int16_t transaction_version, Continuation& then);
  // Returns false if the transaction is still open.
  bool abort_earlier_transaction(Producer producer);
  Write& track(std::unique_ptr<Write> write);
  void await_commit(Write& write);
  bool is_temporary(proto::ErrorCode error) const;
  void hold(Write& write);
  void append_held();
  proto::ErrorCode overload_error() const;
  // Reports the error at the end of the iteration.
  void reject(Continuation& then, proto::ErrorCode error);
  void call_rejected(std::optional<proto::ErrorCode> instead);
  // Closes the batch that is being filled when `bytes` more do not fit, and opens one if there is
  // none.
  void make_room(size_t bytes);
  void put(const RecordBuffer& records, size_t index, Replay replay);
  void append_to_log();
  void build(proto::BatchBuilder& batch, std::vector<uint8_t>& bytes) const;
  uint64_t timeout_from_now() const;
  void watch_for_timeout();
  void on_timeout();
  void on_committed(Write& write, proto::ErrorCode error);
  void fail(proto::ErrorCode error, std::vector<Continuation*>* first);
  void unload_with(proto::ErrorCode error, std::vector<Continuation*>* first);
  void call_all(std::vector<Continuation*>& waiting, proto::ErrorCode error);
  std::unique_ptr<Write> take_write();

  CoordinatorHost& host_;
  Environment& environment_;
  StateMachineFactory& factory_;
  std::unique_ptr<CoordinatorLog> log_;
  const WriteOptions options_;
  State state_ = State::kNotLoaded;
  std::unique_ptr<StateMachine> machine_;
  std::optional<LogReplay> replay_;
  std::string failure_;
  uint64_t passed_over_ = 0;
  std::string first_passed_over_;

  // The batch being filled in this turn.
  std::optional<proto::BatchBuilder> batch_;
  std::vector<uint8_t> built_batch_;  // If it is not empty, it is written in place of batch_, which takes no more.
  std::vector<Continuation*> batch_waiting_;
  proto::ErrorCode append_error_ = proto::ErrorCode::kNone;  // of this turn
  std::vector<std::pair<Continuation*, proto::ErrorCode>> rejected_;

  std::vector<std::unique_ptr<Write>> writes_;  // in the order of their offsets
  std::vector<std::unique_ptr<Write>> spare_writes_;
  size_t pending_ = 0;  // continuations that wait
  size_t uncommitted_bytes_ = 0;
  // Positions number the written records. They equal the log's offsets unless a client has written to the log too.
  int64_t next_position_ = 0;
  int64_t max_position_lead_ = 0;  // Positions run ahead of offsets if a client's write was rolled back.
  int64_t committed_end_ = 0;
  int64_t refused_end_ = 0;  // New writes are rejected until the batches that were held are committed.
  bool reload_wanted_ = false;
  Timer retry_ = Timer::bind<&CoordinatorPartition::append_held>(this);  // It is active while batches are held.
  Timer timeout_ = Timer::bind<&CoordinatorPartition::on_timeout>(this);
};

// The error a client gets when a coordinator's write failed with `error`.
proto::ErrorCode client_error(proto::ErrorCode error);

}  // namespace pelton::broker::coordinator
