#include "broker/coordinator/share_state/state_cleaner.h"

#include <algorithm>

#include "reactor/base/duration.h"

namespace pelton::broker::share_state {
namespace {

constexpr int32_t kCleanerRetryMs = 1'000;

size_t cleaning_cost(const StoredState& stored) {
  constexpr size_t kBytesPerUnit = 64;
  return stored.charge.bytes() / kBytesPerUnit;
}

}  // namespace

void StateCleaner::start() {
  round_position_ = table_.end();
  start_timer(prune_, context_.config().prune_interval_ms);
  start_timer(round_, context_.config().cold_snapshot_interval_ms);
}

void StateCleaner::stop() {
  for (Timer* timer : {&prune_, &round_, &retry_}) environment_.timers().cancel(*timer);
  cleaning_.cancel();
}

void StateCleaner::start_timer(Timer& timer, int32_t delay_ms) {
  environment_.timers().start(timer, environment_.now_ns() + ns_of_ms(delay_ms));
}

// The table includes uncommitted snapshots and tombstones. The records that they replace are needed until the commit.
void StateCleaner::prune() {
  start_timer(prune_, context_.config().prune_interval_ms);
  writer_.after_commit(table_.end() - 1, [this, position = table_.needed_from()](proto::ErrorCode error) {
    if (error == proto::ErrorCode::kNone) context_.prune(writer_.partition_index(), writer_.offset_before(position));
  });
}

// A snapshot is cold if it is older than the previous round. Repeating it helps only if other records have followed, so
// an idle log stops growing. The round also finds the topics that were deleted while the partition was not loaded.
void StateCleaner::start_round() {
  start_timer(round_, context_.config().cold_snapshot_interval_ms);
  cold_before_ = std::min(round_position_, table_.last_change());
  round_position_ = table_.end();
  const auto deleted = [this](const auto& topic) { return context_.partition_count(topic.first) == 0; };
  if (!sweep_from_ && std::ranges::any_of(table_.topics(), deleted)) sweep_from_.emplace();
  clean_later();
}

void StateCleaner::on_topic_deleted(Uuid topic_id) {
  if (!table_.topics().contains(topic_id)) return;
  sweep_from_.emplace();
  clean_later();
}

void StateCleaner::clean() {
  const auto has_work = [this] { return sweep_from_ || (table_.oldest() && table_.needed_from() < cold_before_); };
  if (!has_work()) return;
  if (writer_.write_error() != proto::ErrorCode::kNone) return start_timer(retry_, kCleanerRetryMs);
  WorkStep step(environment_.budget());
  sweep_from_ ? remove_deleted(step) : snapshot_cold(step);
  if (has_work()) clean_later();
}

void StateCleaner::remove_deleted(WorkStep& step) {
  auto at = table_.states().lower_bound(*sweep_from_);
  while (at != table_.states().end() && !step.must_yield()) {
    const auto& [key, stored] = *at++;
    step.add_cost(cleaning_cost(stored));
    if (context_.partition_count(key.topic_id) == 0) write(key, {.type = StateRecord::Type::kTombstone});
  }
  sweep_from_ = at == table_.states().end() ? std::nullopt : std::optional(at->first);
}

void StateCleaner::snapshot_cold(WorkStep& step) {
  while (table_.needed_from() < cold_before_ && !step.must_yield()) {
    const StoredState& stored = *table_.oldest();
    step.add_cost(cleaning_cost(stored));
    StateRecord record{StateRecord::Type::kSnapshot, stored.summary(), next_epoch(stored.snapshot_epoch),
                       stored.create_ms, environment_.wall_ms()};
    record.state.batches = stored.ranges.batches();
    if (!write(*stored.key, record)) cold_before_ = 0;
  }
}

// Returns false if the record is too large for a batch.
bool StateCleaner::write(const share::ShareKey& key, const StateRecord& record) {
  proto::Arena arena(0);
  coordinator::RecordBuffer records;
  encode_record(key, record, arena, records);
  return writer_.write_each(records);
}

}  // namespace pelton::broker::share_state
