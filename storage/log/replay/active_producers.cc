#include "storage/log/core/active_producers.h"

#include <optional>
#include <vector>

#include "storage/log/core/log_parts.h"

namespace pelton::storage {

size_t ActiveProducers::count() const { return log_.producers.state().size(); }

bool ActiveProducers::expire(int64_t now_ms, int64_t& cursor, WorkStep& step) {
  if (!log_.access.may(Activity::kBookkeeping) || !log_.producers.loaded()) return true;
  ProducerTable& table = log_.producers.table_at(log_, now_ms);
  return table.expire_some(now_ms, log_.config.producer_id_expiration_ms, cursor, step);
}

int64_t ActiveProducers::evict(int64_t cutoff_ms, size_t& quota) {
  if (!log_.access.may(Activity::kUpdate) || !log_.producers.loaded() || count() == 0) return INT64_MAX;
  return log_.producers.table_at(log_, log_.storage.loop.wall_ms()).evict(cutoff_ms, quota);
}

void ActiveProducers::pause(bool paused) {
  if (log_.producers_paused == paused) return;
  log_.producers_paused = paused;
  if (log_.producers.loaded() && log_.access.may(Activity::kUpdate))
    log_.producers.table_at(log_, log_.storage.loop.wall_ms());
}

void ActiveProducers::sample_idle_offset() {
  if (log_.access.may(Activity::kAppend) && !log_.producers_paused) log_.producers.sample_idle_offset(log_);
}

int64_t ActiveProducers::idle_offset() const { return log_.producers.idle_offset(); }

static ActiveProducer describe_producer(int64_t id, const ProducerEntry& entry) {
  int32_t last_sequence = entry.empty() ? proto::kNoSequence : entry.last().last_sequence;
  return {
      id, entry.epoch, last_sequence, entry.last_timestamp, entry.coordinator_epoch, entry.transaction_first_offset};
}

const ProducerMap& ActiveProducers::map() const { return log_.producers.state().map(); }

std::vector<ActiveProducer> ActiveProducers::in_transaction() const {
  std::vector<ActiveProducer> open;
  if (!log_.producers.state().first_open_transaction()) return open;
  log_.producers.state().for_each([&](int64_t id, const ProducerEntry& entry) {
    if (entry.transaction_first_offset >= 0) open.push_back(describe_producer(id, entry));
  });
  return open;
}

std::optional<ActiveProducer> ActiveProducers::find(int64_t producer_id) const {
  const std::optional<ProducerEntry> entry = log_.producers.state().find(producer_id);
  if (!entry) return std::nullopt;
  return describe_producer(producer_id, *entry);
}

TransactionStanding ActiveProducers::transaction_standing(int64_t producer_id, int16_t epoch) const {
  const std::optional<ProducerEntry> entry = log_.producers.state().find(producer_id);
  if (!entry) return TransactionStanding::kUnknown;
  if (epoch < entry->epoch) return TransactionStanding::kStaleEpoch;
  bool ongoing = entry->transaction_first_offset >= 0 && epoch == entry->epoch;
  return ongoing ? TransactionStanding::kOngoing : TransactionStanding::kUnknown;
}

}  // namespace pelton::storage
