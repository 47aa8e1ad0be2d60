#include "broker/coordinator/share_state/state_cleaner.h"

#include <algorithm>

#include "reactor/base/duration.h"

namespace pelton::broker::share_state {
namespace {

// One step handles share partitions that take about this much memory.
constexpr size_t kCleanerStepBytes = size_t{64} << 10;
constexpr int32_t kCleanerStepMs = 1;
constexpr int32_t kCleanerRetryMs = 1'000;

}  // namespace

void StateCleaner::start() {
  round_position_ = table_.end();
  start_timer(prune_, context_.config().prune_interval_ms);
  start_timer(round_, context_.config().cold_snapshot_interval_ms);
}

void StateCleaner::stop() {
  for (Timer* timer : {&prune_, &round_, &step_}) environment_.timers().cancel(*timer);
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
  step();
}

void StateCleaner::on_topic_deleted(Uuid topic_id) {
  if (!table_.topics().contains(topic_id)) return;
  sweep_from_.emplace();
  if (!step_.active()) start_timer(step_, kCleanerStepMs);
}

void StateCleaner::step() {
  const auto has_work = [this] { return sweep_from_ || (table_.oldest() && table_.needed_from() < cold_before_); };
  if (!has_work()) return;
  if (writer_.write_error() != proto::ErrorCode::kNone) return start_timer(step_, kCleanerRetryMs);
  sweep_from_ ? remove_deleted() : snapshot_cold();
  if (has_work()) start_timer(step_, kCleanerStepMs);
}

void StateCleaner::remove_deleted() {
  auto at = table_.states().lower_bound(*sweep_from_);
  for (size_t bytes = 0; at != table_.states().end() && bytes < kCleanerStepBytes;) {
    const auto& [key, stored] = *at++;
    bytes += stored.charge.bytes();
    if (context_.partition_count(key.topic_id) == 0) write(key, {.type = StateRecord::Type::kTombstone});
  }
  sweep_from_ = at == table_.states().end() ? std::nullopt : std::optional(at->first);
}

void StateCleaner::snapshot_cold() {
  for (size_t bytes = 0; bytes < kCleanerStepBytes && table_.needed_from() < cold_before_;) {
    const StoredState& stored = *table_.oldest();
    bytes += stored.charge.bytes();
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
