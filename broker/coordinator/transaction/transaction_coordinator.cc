// The entries of a transaction coordinator: storing and replaying them, and their timers.
#include "broker/coordinator/transaction/transaction_coordinator.h"

#include <algorithm>
#include <utility>

#include "reactor/base/duration.h"

namespace pelton::broker::transaction {

using coordinator::ErrorCallback;
using coordinator::TransactionStatus;
using proto::ErrorCode;

namespace {

constexpr int64_t kTimerRetryMs = 1'000;

TransactionStatus::Phase phase_of(TransactionState state) {
  switch (state) {
    case TransactionState::kOngoing:
      return TransactionStatus::Phase::kOngoing;
    case TransactionState::kPrepareCommit:
    case TransactionState::kPrepareAbort:
      return TransactionStatus::Phase::kEnding;
    case TransactionState::kCompleteCommit:
      return TransactionStatus::Phase::kCommitted;
    case TransactionState::kCompleteAbort:
      return TransactionStatus::Phase::kAborted;
    default:
      return TransactionStatus::Phase::kIdle;
  }
}

}  // namespace

TransactionCoordinator::TransactionCoordinator(TransactionContext& context, coordinator::Environment& environment,
                                               coordinator::RecordWriter& writer, MemoryGauge& memory,
                                               TransactionCounters& counters)
    : context_(context), environment_(environment), writer_(writer), memory_(memory), counters_(counters) {}

TransactionCoordinator::Entry* TransactionCoordinator::find_entry(std::string_view id) {
  auto found = entries_.find(id);
  return found == entries_.end() ? nullptr : &found->second;
}

const TransactionMetadata* TransactionCoordinator::find(std::string_view id) const {
  auto found = entries_.find(id);
  return found == entries_.end() ? nullptr : &found->second.metadata;
}

std::optional<TransactionStatus> TransactionCoordinator::status_of(int64_t producer_id) const {
  auto found = by_producer_id_.find(producer_id);
  if (found == by_producer_id_.end()) return std::nullopt;
  const TransactionMetadata& metadata = found->second->metadata;
  // The last transaction of a replaced producer id ended with the highest epoch.
  int16_t epoch = producer_id == metadata.producer.id ? metadata.producer.epoch : int16_t{INT16_MAX};
  return TransactionStatus{.producer_id = producer_id,
                           .producer_epoch = epoch,
                           .phase = phase_of(metadata.state),
                           .transaction_version = metadata.client_version,
                           .partitions = metadata.partitions};
}

void TransactionCoordinator::when_committed(std::string_view id, ErrorCallback done) {
  writer_.after_commit(undo_.last_position(id), std::move(done));
}

const TransactionMetadata* TransactionCoordinator::find_committed(std::string_view id) const {
  const std::optional<TransactionMetadata>* before = undo_.committed_value(id);
  if (before == nullptr) return find(id);
  return *before ? &**before : nullptr;
}

void TransactionCoordinator::before_write(const coordinator::ReplayedRecord& record) {
  std::optional<std::string_view> id = read_transaction_key(record.key);
  if (!id) return;
  const TransactionMetadata* current = find(*id);
  undo_.add(std::string(*id), record.offset, current != nullptr ? std::optional(*current) : std::nullopt);
}

TransactionCoordinator::Entry* TransactionCoordinator::store(std::string_view id, const TransactionMetadata& next) {
  records_.clear();
  add_transaction_record(records_, id, next, context_.feature_level());
  if (!writer_.write_each(records_)) return nullptr;
  Entry& entry = *find_entry(id);
  // No version of the record holds the last epoch, and version 0 holds none of these fields.
  detach(entry);
  entry.metadata.last_epoch = next.last_epoch;
  entry.metadata.previous_producer_id = next.previous_producer_id;
  entry.metadata.client_version = next.client_version;
  attach(entry);
  if (entry.metadata.ending()) {
    environment_.timers().cancel(entry.timer);
  } else {
    environment_.timers().start(entry.timer, deadline_of(entry));
  }
  return &entry;
}

bool TransactionCoordinator::replay(const coordinator::ReplayedRecord& record) {
  std::optional<std::string_view> id = read_transaction_key(record.key);
  if (!id) return false;
  std::optional<TransactionMetadata> metadata = record.value ? read_transaction_value(*record.value) : std::nullopt;
  if (record.value && !metadata) return false;
  auto found = entries_.find(*id);
  if (found != entries_.end()) detach(found->second);
  if (!metadata) {
    if (found != entries_.end()) entries_.erase(found);
    return true;
  }
  if (found == entries_.end()) found = entries_.try_emplace(std::string(*id), *this).first;
  Entry& entry = found->second;
  entry.id = found->first;
  entry.charge.attribute_to(found->first);
  entry.metadata = std::move(*metadata);
  // Each transaction adds 1 to the sequence and more to the offset, so another load in this epoch never lowers it.
  if (!active_) entry.marker_sequence = record.offset;
  entry.charge.set(memory_of(entry.id, entry.metadata));
  attach(entry);
  return true;
}

// Adds the entry to the counters and to the index of producer ids.
void TransactionCoordinator::attach(Entry& entry) {
  const TransactionMetadata& metadata = entry.metadata;
  ++counters_.ids;
  if (metadata.open()) ++counters_.open;
  by_producer_id_[metadata.producer.id] = &entry;
  if (!metadata.open() && metadata.previous_producer_id >= 0) by_producer_id_[metadata.previous_producer_id] = &entry;
}

void TransactionCoordinator::detach(Entry& entry) {
  --counters_.ids;
  if (entry.metadata.open()) --counters_.open;
  for (int64_t producer_id : {entry.metadata.producer.id, entry.metadata.previous_producer_id}) {
    auto found = by_producer_id_.find(producer_id);
    if (found != by_producer_id_.end() && found->second == &entry) by_producer_id_.erase(found);
  }
}

size_t TransactionCoordinator::memory_of(std::string_view id, const TransactionMetadata& metadata) {
  size_t partitions = 0;
  for (const auto& partition : metadata.partitions) partitions += sizeof(partition) + partition.topic.size();
  // While the transaction ends, Entry::unmarked is a second copy of the partitions.
  return sizeof(Entry) + 2 * kNodeBytes + id.size() + 2 * partitions;
}

// Another replica may have an uncommitted Complete record for a transaction that is ending here. As the next
// coordinator it would send no marker, so nothing would fence this coordinator's late marker. Unless each transaction
// has its own epoch, that marker could end the next one. Committing any record first removes that Complete record.
void TransactionCoordinator::loaded() {
  active_ = std::make_shared<bool>();
  memory_.accept_usage();
  uint64_t now_ns = environment_.now_ns();
  std::vector<Entry*> inherited;
  for (auto& [id, entry] : entries_) {
    const bool ending = entry.metadata.ending();
    if (ending) entry.unmarked = entry.metadata.partitions;
    if (ending && entry.metadata.client_version < kEpochBumpVersion && context_.has_other_brokers()) {
      entry.marker_attempts = 1;  // The previous coordinator may have sent markers.
      inherited.push_back(&entry);
    } else {
      environment_.timers().start(entry.timer, ending ? now_ns : deadline_of(entry));
    }
  }
  if (inherited.empty()) return;
  records_.clear();
  add_transaction_tombstone(records_, "");
  writer_.write_each(records_);
  resume_markers_when_confirmed(std::move(inherited));
}

void TransactionCoordinator::unloaded(ErrorCode error) {
  active_.reset();
  for (auto& [id, entry] : entries_) {
    fail_parked(entry, error);
    detach(entry);
  }
  entries_.clear();
}

// Returns when the transaction times out or the id expires. A timestamp in the future counts as the present.
uint64_t TransactionCoordinator::deadline_of(const Entry& entry) {
  const TransactionMetadata& metadata = entry.metadata;
  int64_t now_ms = std::max<int64_t>(environment_.wall_ms(), 0);
  int64_t since_ms = std::clamp<int64_t>(metadata.ongoing() ? metadata.start_ms : metadata.update_ms, 0, now_ms);
  int64_t limit_ms = metadata.ongoing() ? metadata.timeout_ms : context_.config().id_expiration_ms;
  return environment_.now_ns() + ns_of_ms(limit_ms - (now_ms - since_ms));
}

void TransactionCoordinator::start_timer(Timer& timer, int64_t delay_ms) {
  environment_.timers().start(timer, environment_.now_ns() + ns_of_ms(delay_ms));
}

void TransactionCoordinator::on_timer(Entry& entry) {
  if (entry.metadata.ending()) return send_markers(entry);
  // If the record cannot be written, the timer fires again. Writing it moves or destroys the timer.
  start_timer(entry.timer, kTimerRetryMs);
  if (entry.metadata.ongoing())
    return submit(entry.id, TimeoutCall{entry.metadata.producer, entry.metadata.start_ms}, [](ErrorCode, Producer) {});
  if (writer_.write_error() != ErrorCode::kNone) return;
  records_.clear();
  add_transaction_tombstone(records_, entry.id);
  writer_.write_each(records_);
}

}  // namespace pelton::broker::transaction
