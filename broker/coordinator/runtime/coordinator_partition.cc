#include "broker/coordinator/runtime/coordinator_partition.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/core/common/limit_log.h"
#include "proto/records/batch_header.h"
#include "reactor/base/check.h"
#include "reactor/base/duration.h"

namespace pelton::broker::coordinator {

using proto::ErrorCode;

ErrorCode client_error(ErrorCode error) {
  switch (error) {
    case ErrorCode::kUnknownTopicOrPartition:
    case ErrorCode::kNotEnoughReplicas:
    case ErrorCode::kNotEnoughReplicasAfterAppend:
    case ErrorCode::kRequestTimedOut:
      return ErrorCode::kCoordinatorNotAvailable;
    case ErrorCode::kNotLeaderOrFollower:
    case ErrorCode::kKafkaStorageError:
      return ErrorCode::kNotCoordinator;
    case ErrorCode::kMessageTooLarge:
    case ErrorCode::kRecordListTooLarge:
    case ErrorCode::kInvalidFetchSize:
      return ErrorCode::kUnknownServerError;
    default:
      return error;
  }
}

CoordinatorPartition::CoordinatorPartition(CoordinatorHost& host, Environment& environment,
                                           StateMachineFactory& factory,
                                           std::unique_ptr<CoordinatorLog> log,
                                           const WriteOptions& options)
    : host_(host),
      environment_(environment),
      factory_(factory),
      log_(std::move(log)),
      options_(options) {}

CoordinatorPartition::~CoordinatorPartition() { unload(ErrorCode::kNotCoordinator); }

ErrorCode CoordinatorPartition::load_error() const {
  switch (state_) {
    case State::kNotLoaded:
    case State::kLoading:
      return ErrorCode::kCoordinatorLoadInProgress;
    case State::kFailed:
      return ErrorCode::kNotCoordinator;
    case State::kActive:
      break;
  }
  return ErrorCode::kNone;
}

// The error makes clients wait and try again here.
ErrorCode CoordinatorPartition::overload_error() const {
  if (std::max(pending_, writes_.size()) < kMaxPending && uncommitted_bytes_ < kMaxUncommittedBytes)
    return ErrorCode::kNone;
  log_limit(Limit::kCoordinatorQueue, "for a coordinator");
  return ErrorCode::kCoordinatorLoadInProgress;
}

ErrorCode CoordinatorPartition::error() const { return state_ == State::kActive ? overload_error() : load_error(); }

ErrorCode CoordinatorPartition::write_error() const {
  if (log_->under_min_isr()) return client_error(ErrorCode::kNotEnoughReplicas);
  if (refused_end_ > committed_end_) return client_error(ErrorCode::kKafkaStorageError);
  return overload_error();
}

bool CoordinatorPartition::stalled() const {
  if (log_->under_min_isr() || refused_end_ > committed_end_) return true;
  return !writes_.empty() && environment_.now_ns() >= writes_.front()->written_ns + ns_of_ms(options_.timeout_ms);
}

bool CoordinatorPartition::start_loading() {
  CHECK(state_ == State::kNotLoaded);
  if (!writes_.empty()) {
    reload_wanted_ = true;
    return false;
  }
  reload_wanted_ = false;
  machine_ = factory_.make(*this);
  replay_.emplace(*log_, *machine_);
  state_ = State::kLoading;
  return true;
}

bool CoordinatorPartition::load_slice(size_t max_bytes, WorkStep* step) {
  CHECK(state_ == State::kLoading);
  LogReplay::Step outcome = replay_->step(max_bytes, step);
  if (outcome == LogReplay::Step::kMore) return false;
  passed_over_ = replay_->passed_over();
  first_passed_over_ = replay_->first_passed_over();
  if (outcome == LogReplay::Step::kFailed) {
    failure_ = replay_->failure();
    state_ = State::kFailed;
    machine_->unloaded(ErrorCode::kNotCoordinator);
    machine_.reset();
  } else {
    state_ = State::kActive;
    next_position_ = committed_end_ = refused_end_ = log_->next_offset();
    machine_->loaded();
  }
  replay_.reset();
  return true;
}

void CoordinatorPartition::write(const RecordBuffer& records, Replay replay, Continuation* then) {
  CHECK(state_ == State::kActive, "only an active coordinator writes");
  if (records.empty()) {
    CHECK(then != nullptr, "an event without records and without an answer");
    after_pending(*then);
    return;
  }
  host_.wants_flush(*this);
  if (ErrorCode error = write_error(); then != nullptr && error != ErrorCode::kNone) return reject(*then, error);
  if (!add(records, 0, records.count(), replay)) {
    if (then != nullptr) reject(*then, ErrorCode::kUnknownServerError);
    return;
  }
  if (then == nullptr) return;
  ++pending_;
  batch_waiting_.push_back(then);
}

std::optional<int64_t> CoordinatorPartition::write_ahead(std::vector<uint8_t> batch, int32_t count,
                                                         Continuation& then) {
  CHECK(state_ == State::kActive && count > 0);
  host_.wants_flush(*this);
  ErrorCode error = write_error();
  if (error == ErrorCode::kNone && !finish_batch(batch, count)) {
    log_limit(Limit::kCoordinatorBatch, fmt::format("about {} bytes for a coordinator", batch.size()));
    error = ErrorCode::kUnknownServerError;
  }
  if (error != ErrorCode::kNone) {
    reject(then, error);
    return std::nullopt;
  }
  if (batch_) append_to_log();
  make_room(batch.size());
  built_batch_ = std::move(batch);
  ++pending_;
  batch_waiting_.push_back(&then);
  return std::exchange(next_position_, next_position_ + count);
}

bool CoordinatorPartition::finish_batch(std::vector<uint8_t>& batch, int32_t count) const {
  if (!may_fit(batch.size() - proto::kBatchHeaderSize)) return false;
  const int64_t now_ms = environment_.wall_ms();
  proto::BatchHeaderFields header{
      .last_offset_delta = count - 1, .base_timestamp = now_ms, .max_timestamp = now_ms, .count = count};
  if (options_.codec != proto::Codec::kNone) {
    // As in build(), the records stay uncompressed if compression fails or its result is too large.
    std::vector<uint8_t> compressed(proto::kBatchHeaderSize);
    if (proto::compress(options_.codec, Bytes(batch).subspan(proto::kBatchHeaderSize), compressed) &&
        compressed.size() <= log_->max_batch_bytes()) {
      batch = std::move(compressed);
      header.attributes = static_cast<int16_t>(options_.codec);
    }
  }
  if (batch.size() > log_->max_batch_bytes()) return false;
  proto::write_batch_header(batch, header);
  return true;
}

void CoordinatorPartition::write_transactional(const RecordBuffer& records, Producer producer, Continuation& then) {
  CHECK(state_ == State::kActive && !records.empty() && producer.id >= 0);
  host_.wants_flush(*this);
  if (ErrorCode error = write_error(); error != ErrorCode::kNone) return reject(then, error);
  std::unique_ptr<Write> write = take_write();
  if (!build_alone(records, 0, records.count(), write->bytes, producer)) {
    log_limit(Limit::kCoordinatorBatch, fmt::format("about {} bytes for a coordinator", records.payload_bytes()));
    return reject(then, ErrorCode::kUnknownServerError);
  }
  if (!abort_earlier_transaction(producer)) return reject(then, ErrorCode::kNotCoordinator);
  if (!append_alone(std::move(write), 0, then)) return;
  int64_t offset = next_position_ - static_cast<int64_t>(records.count());
  for (size_t i = 0; i < records.count(); ++i, ++offset) {
    ReplayedRecord record{
        .offset = offset, .producer_id = producer.id, .key = records.key(i), .value = records.value(i)};
    machine_->before_write(record);
    CHECK(machine_->replay(record), "its own record can be replayed");
  }
}

// The transaction coordinator has moved on to a later epoch, so no marker will come for an open transaction of an
// earlier one. Its records must not become part of the new transaction.
bool CoordinatorPartition::abort_earlier_transaction(Producer producer) {
  std::optional<storage::ActiveProducer> known = log_->find_producer(producer.id);
  if (!known || known->transaction_first_offset < 0 || known->epoch >= producer.epoch) return true;
  Marker marker{.producer_id = producer.id,
                .producer_epoch = known->epoch,
                .coordinator_epoch = known->coordinator_epoch};
  write_marker(marker, continue_with([](ErrorCode) {}));
  known = log_->find_producer(producer.id);
  return !known || known->transaction_first_offset < 0;
}

void CoordinatorPartition::write_marker(const Marker& marker, Continuation& then) {
  CHECK(state_ == State::kActive, "only an active coordinator writes");
  host_.wants_flush(*this);
  if (ErrorCode error = write_error(); error != ErrorCode::kNone) return reject(then, error);
  std::unique_ptr<Write> write = take_write();
  proto::build_end_transaction_marker({.producer_id = marker.producer_id, .producer_epoch = marker.producer_epoch},
                                      environment_.wall_ms(),
                                      marker.commit ? proto::ControlType::kCommit : proto::ControlType::kAbort,
                                      marker.coordinator_epoch, write->bytes);
  if (append_alone(std::move(write), marker.transaction_version, then)) {
    machine_->before_marker(marker.producer_id, next_position_ - 1);
    machine_->replay_transaction_end(marker.producer_id, marker.commit);
  }
}

// The log checks the epochs. The batch is appended before it is replayed, so a rejection leaves nothing to undo.
bool CoordinatorPartition::append_alone(std::unique_ptr<Write> write, int16_t transaction_version, Continuation& then) {
  if (batch_) append_to_log();
  ErrorCode error = append_error_;
  if (error == ErrorCode::kNone && retry_.active()) error = ErrorCode::kKafkaStorageError;
  int64_t base_offset = log_->next_offset();
  if (error == ErrorCode::kNone) error = log_->append(write->bytes, environment_.wall_ms(), transaction_version);
  if (error != ErrorCode::kNone) {
    bool stale = error == ErrorCode::kInvalidProducerEpoch || error == ErrorCode::kTransactionCoordinatorFenced;
    if (!stale && !is_temporary(error)) append_error_ = error;
    reject(then, client_error(error));
    return false;
  }
  next_position_ = std::max(next_position_, base_offset) + (log_->next_offset() - base_offset);
  ++pending_;
  write->waiting.push_back(&then);
  write->transaction_version = transaction_version;
  await_commit(track(std::move(write)));
  return true;
}

storage::TransactionStanding CoordinatorPartition::transaction_standing(Producer producer) const {
  return log_->transaction_standing(producer.id, producer.epoch);
}

void CoordinatorPartition::reject(Continuation& then, ErrorCode error) {
  ++pending_;
  rejected_.emplace_back(&then, error);
}

void CoordinatorPartition::call_rejected(std::optional<ErrorCode> instead) {
  pending_ -= rejected_.size();
  for (auto [then, error] : std::exchange(rejected_, {})) then->done(instead.value_or(error));
}

bool CoordinatorPartition::fits(const RecordBuffer& records) const {
  return may_fit(records.payload_bytes());
}

bool CoordinatorPartition::may_fit(size_t payload_bytes) const {
  if (options_.codec != proto::Codec::kNone && payload_bytes <= kMaxBytesToCompress) return true;
  return proto::kBatchHeaderSize + payload_bytes <= log_->max_batch_bytes();
}

bool CoordinatorPartition::write_each(const RecordBuffer& records) {
  CHECK(state_ == State::kActive, "only an active coordinator writes");
  if (records.empty()) return true;
  bool all = true;
  host_.wants_flush(*this);
  for (size_t i = 0; i < records.count(); ++i) all = add(records, i, i + 1, Replay::kYes) && all;
  return all;
}

bool CoordinatorPartition::add(const RecordBuffer& records, size_t first, size_t end, Replay replay) {
  size_t estimate = 0;
  for (size_t i = first; i < end; ++i) estimate += records.batch_bytes(i);
  std::vector<uint8_t> built;
  if (proto::kBatchHeaderSize + estimate > log_->max_batch_bytes() && !build_alone(records, first, end, built)) {
    log_limit(Limit::kCoordinatorBatch, fmt::format("about {} bytes for a coordinator", estimate));
    return false;
  }
  make_room(estimate);
  for (size_t i = first; i < end; ++i) put(records, i, replay);
  built_batch_ = std::move(built);
  return true;
}

// Only the encoded and compressed batch shows whether the records fit. Apache Kafka checks that size too.
bool CoordinatorPartition::build_alone(const RecordBuffer& records, size_t first, size_t end,
                                       std::vector<uint8_t>& bytes, Producer producer) const {
  bool transactional = producer.id >= 0;
  // Apache Kafka gives these batches the sequence 0.
  proto::BatchBuilder batch(proto::BatchOptions{.codec = options_.codec,
                                                .producer_id = producer.id,
                                                .producer_epoch = producer.epoch,
                                                .base_sequence = transactional ? 0 : proto::kNoSequence,
                                                .transactional = transactional});
  int64_t now_ms = environment_.wall_ms();
  for (size_t i = first; i < end; ++i) {
    batch.append(now_ms, records.key(i), records.value(i));
    if (!may_fit(batch.uncompressed_size() - proto::kBatchHeaderSize)) return false;
  }
  build(batch, bytes);
  return bytes.size() <= log_->max_batch_bytes();
}

void CoordinatorPartition::make_room(size_t bytes) {
  if (batch_ && (!built_batch_.empty() || batch_->uncompressed_size() + bytes > log_->max_batch_bytes()))
    append_to_log();
  if (batch_) return;
  batch_.emplace(proto::BatchOptions{.codec = options_.codec});
  next_position_ = std::max(next_position_, log_->next_offset());
}

void CoordinatorPartition::put(const RecordBuffer& records, size_t index, Replay replay) {
  ReplayedRecord record{.offset = next_position_++, .key = records.key(index), .value = records.value(index)};
  batch_->append(environment_.wall_ms(), record.key, record.value);
  machine_->before_write(record);
  if (replay == Replay::kYes) CHECK(machine_->replay(record), "its own record can be replayed");
}

void CoordinatorPartition::after_pending(Continuation& then) { after_commit(next_position_ - 1, then); }

void CoordinatorPartition::after_commit(int64_t position, Continuation& then) {
  if (position < committed_end_) return then.done(ErrorCode::kNone);
  // The state shows records that the log has refused, and flush() is going to drop it.
  if (append_error_ != ErrorCode::kNone) return reject(then, append_error_);
  ++pending_;
  auto found = std::ranges::upper_bound(writes_, position, {}, [](const auto& write) { return write->end; });
  if (found == writes_.end()) return batch_waiting_.push_back(&then);
  Write& write = **found;
  // Nobody waited for it, or those who did were told already: its time begins now.
  if (write.waiting.empty()) write.deadline_ns = timeout_from_now();
  write.waiting.push_back(&then);
  watch_for_timeout();
}

void CoordinatorPartition::flush() {
  if (batch_) append_to_log();
  if (append_error_ != ErrorCode::kNone) {
    fail(append_error_, nullptr);
    return;
  }
  call_rejected(std::nullopt);
}

void CoordinatorPartition::append_to_log() {
  std::unique_ptr<Write> write = take_write();
  if (built_batch_.empty()) {
    build(*batch_, write->bytes);
  } else {
    write->bytes = std::exchange(built_batch_, {});
  }
  batch_.reset();
  // After a failure nothing more goes to this log; flush() answers what waits and drops the state.
  // Not here: the machine may be the caller.
  if (append_error_ != ErrorCode::kNone) return;
  ErrorCode error =
      retry_.active() ? ErrorCode::kKafkaStorageError : log_->append(write->bytes, environment_.wall_ms(), 0);
  if (error != ErrorCode::kNone && !is_temporary(error)) {
    append_error_ = error;
    return;
  }
  std::swap(write->waiting, batch_waiting_);
  write->transaction_version = 0;
  Write& tracked = track(std::move(write));
  error == ErrorCode::kNone ? await_commit(tracked) : hold(tracked);
}

CoordinatorPartition::Write& CoordinatorPartition::track(std::unique_ptr<Write> write) {
  write->end = next_position_;
  write->written_ns = environment_.now_ns();
  write->deadline_ns = timeout_from_now();
  uncommitted_bytes_ += write->bytes.size();
  return *writes_.emplace_back(std::move(write));
}

void CoordinatorPartition::await_commit(Write& write) {
  write.held = false;
  write.waiter.offset = log_->next_offset();
  max_position_lead_ = std::max(max_position_lead_, write.end - write.waiter.offset);
  log_->wait_committed(write.waiter);
  watch_for_timeout();
}

bool CoordinatorPartition::is_temporary(ErrorCode error) const {
  return error == ErrorCode::kKafkaStorageError && state_ == State::kActive && log_->intact();
}

// The waiters get an error, although the records may still be committed, as after a timeout.
void CoordinatorPartition::hold(Write& write) {
  constexpr int64_t kRetryMs = 200;
  write.held = true;
  refused_end_ = std::max(refused_end_, write.end);
  for (Continuation* then : write.waiting) rejected_.emplace_back(then, client_error(ErrorCode::kKafkaStorageError));
  write.waiting.clear();
  if (!rejected_.empty()) host_.wants_flush(*this);
  if (!retry_.active()) environment_.timers().start(retry_, environment_.now_ns() + ns_of_ms(kRetryMs));
}

void CoordinatorPartition::append_held() {
  for (size_t i = 0; i < writes_.size() && append_error_ == ErrorCode::kNone; ++i) {
    Write& write = *writes_[i];
    if (!write.held) continue;
    ErrorCode error = log_->append(write.bytes, environment_.wall_ms(), write.transaction_version);
    if (is_temporary(error)) return hold(write);
    if (error != ErrorCode::kNone) return fail(error, nullptr);
    await_commit(write);
  }
}

void CoordinatorPartition::build(proto::BatchBuilder& batch, std::vector<uint8_t>& bytes) const {
  // Compression may lack memory, or make incompressible records too large; the records come first.
  size_t limit = log_->max_batch_bytes();
  if (batch.build(bytes) && (bytes.size() <= limit || batch.uncompressed_size() > limit)) return;
  bytes.clear();
  batch.set_codec(proto::Codec::kNone);
  CHECK(batch.build(bytes).has_value(), "a batch without compression can be built");
}

uint64_t CoordinatorPartition::timeout_from_now() const {
  return environment_.now_ns() + ns_of_ms(options_.timeout_ms);
}

// A deadline that is set later is never earlier than those set before, so an active timer stays valid.
void CoordinatorPartition::watch_for_timeout() {
  if (timeout_.active()) return;
  uint64_t earliest_ns = UINT64_MAX;
  for (const auto& write : writes_) {
    if (!write->waiting.empty()) earliest_ns = std::min(earliest_ns, write->deadline_ns);
  }
  if (earliest_ns != UINT64_MAX) environment_.timers().start(timeout_, earliest_ns);
}

void CoordinatorPartition::on_timeout() {
  std::vector<Continuation*> late;
  for (const auto& write : writes_) {
    if (write->deadline_ns > environment_.now_ns()) continue;
    late.insert(late.end(), write->waiting.begin(), write->waiting.end());
    write->waiting.clear();
  }
  watch_for_timeout();
  call_all(late, client_error(ErrorCode::kRequestTimedOut));
}

std::unique_ptr<CoordinatorPartition::Write> CoordinatorPartition::take_write() {
  if (!spare_writes_.empty()) {
    std::unique_ptr<Write> write = std::move(spare_writes_.back());
    spare_writes_.pop_back();
    return write;
  }
  auto write = std::make_unique<Write>();
  write->owner = this;
  write->waiter.owner = write.get();
  write->waiter.done = [](void* owner, ErrorCode error) {
    Write& done = *static_cast<Write*>(owner);
    done.owner->on_committed(done, error);
  };
  return write;
}

void CoordinatorPartition::on_committed(Write& write, ErrorCode error) {
  if (is_temporary(error)) return hold(write);
  auto at = std::find_if(writes_.begin(), writes_.end(),
                         [&](const auto& one) { return one.get() == &write; });
  CHECK(at != writes_.end());
  std::unique_ptr<Write> done = std::move(*at);
  writes_.erase(at);
  uncommitted_bytes_ -= done->bytes.size();
  if (error != ErrorCode::kNone) {
    fail(error, &done->waiting);
    return;
  }
  if (state_ == State::kActive) {
    committed_end_ = done->end;
    machine_->committed(committed_end_);
  }
  call_all(done->waiting, ErrorCode::kNone);
  constexpr size_t kSpareWrites = 2;
  constexpr size_t kSpareBytes = 64 * 1024;
  if (spare_writes_.size() < kSpareWrites && done->bytes.capacity() <= kSpareBytes) {
    done->bytes.clear();
    spare_writes_.push_back(std::move(done));
  }
  if (writes_.empty() && reload_wanted_) host_.wants_reload(*this);
}

// The log did not take what the state already shows: the state is dropped and loaded again.
void CoordinatorPartition::fail(ErrorCode error, std::vector<Continuation*>* first) {
  if (state_ == State::kActive) {
    unload_with(client_error(error), first);
    reload_wanted_ = true;
  }
  if (writes_.empty() && reload_wanted_) host_.wants_reload(*this);
}

void CoordinatorPartition::unload(ErrorCode error) { unload_with(error, nullptr); }

void CoordinatorPartition::unload_with(ErrorCode error, std::vector<Continuation*>* first) {
  if (state_ == State::kFailed || state_ == State::kNotLoaded) return;
  state_ = State::kNotLoaded;
  replay_.reset();
  batch_.reset();
  built_batch_ = {};
  environment_.timers().cancel(timeout_);
  environment_.timers().cancel(retry_);
  append_error_ = ErrorCode::kNone;
  // The machine forgets first: what the continuations look for in it is gone.
  machine_->unloaded(error);
  if (first != nullptr) call_all(*first, error);
  // The bytes are the log's until it has called each waiter; nobody waits for them any more.
  for (auto& write : writes_) call_all(write->waiting, error);
  for (const auto& write : writes_) uncommitted_bytes_ -= write->held ? write->bytes.size() : 0;
  std::erase_if(writes_, [](const auto& write) { return write->held; });
  call_all(batch_waiting_, error);
  call_rejected(error);
  machine_.reset();
}

void CoordinatorPartition::call_all(std::vector<Continuation*>& waiting, ErrorCode error) {
  // A continuation may cause further events, never further waiting on this write.
  std::vector<Continuation*> now;
  std::swap(now, waiting);
  pending_ -= now.size();
  for (Continuation* continuation : now) continuation->done(error);
  now.clear();
  if (waiting.empty()) std::swap(now, waiting);
}

}  // namespace pelton::broker::coordinator
