#include "storage/producer/producer_table.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {

void ProducerTable::set_clock(const ProducerClock& clock) {
  if (clock_.paused) paused_ms_ += clock.now_ms - clock_.now_ms;
  clock_ = clock;
  batch_age_ms_ = 0;
}

// The file's age only orders the idle producers of different logs.
void ProducerTable::begin_batch(int64_t offset) {
  const bool idle = clock_.source != BatchSource::kLive && offset < clock_.idle_offset;
  batch_age_ms_ = idle ? std::max(clock_.min_age_ms, ProducerBudget::kRetryWindowMs) : 0;
}

void ProducerTable::join(std::shared_ptr<ProducerBudget> budget) {
  charge_ = std::make_unique<ProducerCharge>(std::move(budget));
}

void ProducerTable::release_charge() {
  if (charge_) charge_->set(0);
}

bool ProducerTable::admit(int64_t id) {
  return !charge_ || map_.position_of(id) != ProducerMap::kNone || charge_->budget().admits(charge_->admitted()) ||
         map_.packed().find(id) || evict_oldest(/*needs_room=*/true);
}

ProducerEntry& ProducerTable::write(int64_t id) {
  if (const Position known = map_.position_of(id); known != ProducerMap::kNone) return touch(known);
  map_.add(id);
  ++added_;
  on_resized();
  make_room();  // The new producer is not in the list yet.
  return touch(map_.position_of(id));
}

void ProducerTable::put(int64_t id, const ProducerEntry& entry) {
  const Position known = map_.position_of(id);
  touch(known != ProducerMap::kNone ? known : map_.add(id)) = entry;
  on_resized();
}

void ProducerTable::erase(int64_t id) {
  if (const Position known = map_.position_of(id); known != ProducerMap::kNone) map_.erase(known);
  map_.packed().take(id);
  on_resized();
}

void ProducerTable::expire_at(Position position, int64_t wall_ms, int64_t expiration_ms) {
  const StoredProducer& producer = map_[position];
  const int64_t written_by_ms = clock_.now_ms - std::min(expiration_ms, ProducerBudget::kRetryWindowMs);
  if (producer.entry.transaction_first_offset >= 0 || (charge_ && last_write_ms(producer) > written_by_ms)) return;
  // A client's timestamp can have any value, so subtracting it could overflow.
  if (producer.entry.last_timestamp <= wall_ms - expiration_ms) map_.erase(position);
}

void ProducerTable::expire(int64_t wall_ms, int64_t expiration_ms) {
  while (drop_idle_packed()) {
  }
  for (auto left = static_cast<Position>(map_.node_count()); left > 0;) expire_at(--left, wall_ms, expiration_ms);
  on_resized();
}

// A producer only ever moves to a lower position, so a pass from the end misses none.
bool ProducerTable::expire_some(int64_t wall_ms, int64_t expiration_ms, int64_t& cursor, WorkStep& step) {
  while (drop_idle_packed()) {
    if (step.must_yield(PackedProducers::kMaxBlockSize)) return false;
  }
  const size_t nodes = map_.node_count();
  auto left = static_cast<Position>(cursor < 0 ? nodes : std::min(nodes, static_cast<size_t>(cursor)));
  while (left > 0) {
    expire_at(--left, wall_ms, expiration_ms);
    if (left > 0 && step.must_yield()) break;
  }
  if (left > 0) cursor = left;
  on_resized();
  return left == 0;
}

int64_t ProducerTable::evict(int64_t cutoff_ms, size_t& quota) {
  for (;; --quota) {
    const int64_t oldest_ms = oldest_write_ms();
    const bool needs_room = oldest_ms <= cutoff_ms && charge_->budget().above_eviction_target();
    if (quota == 0 || !evict_oldest(needs_room)) return oldest_ms;
  }
}

ProducerEntry& ProducerTable::touch(Position position) {
  map_.make_newest(position);
  StoredProducer& producer = map_.edit(position);
  producer.written_ms = clock_.now_ms - batch_age_ms_ - paused_ms_;
  return producer.entry;
}

ProducerTable::Position ProducerTable::oldest_node() {
  while (map_.oldest() != ProducerMap::kNone && map_[map_.oldest()].entry.transaction_first_offset >= 0) {
    map_.unlist(map_.oldest());
  }
  return map_.oldest();
}

int64_t ProducerTable::oldest_write_ms() {
  const PackedProducers& packed = map_.packed();
  if (packed.empty() && oldest_node() == ProducerMap::kNone) return INT64_MAX;
  if (!charge_) return INT64_MIN;
  const int64_t written_ms = packed.empty() ? map_[map_.oldest()].written_ms : packed.oldest_written_ms();
  // All producers are at least as old as the current batch, even those that an earlier replay took for recent.
  return std::min(written_ms + paused_ms_, clock_.now_ms - batch_age_ms_);
}

// Packed producers were in the way already, so they leave as soon as they are idle.
bool ProducerTable::drop_idle_packed() {
  if (map_.packed().empty() || !oldest_is_idle()) return false;
  map_.packed().drop_oldest();
  on_resized();
  return true;
}

// This is the one rule by which running logs and replays drop their oldest producer.
bool ProducerTable::evict_oldest(bool needs_room) {
  if (!map_.packed().empty()) return drop_idle_packed();
  if (!oldest_is_idle()) return false;
  const StoredProducer& oldest = map_[map_.oldest()];
  const bool expired = oldest.entry.last_timestamp <= clock_.wall_ms - clock_.expiration_ms;
  if (!is_crowded(needs_room) && !expired) return false;
  erase(oldest.id);
  return true;
}

// A replay cannot refuse a producer, and without an idle offset it cannot tell history from the last five minutes.
bool ProducerTable::pack_oldest(bool needs_room) {
  if (clock_.source == BatchSource::kLive || !is_crowded(needs_room) || oldest_node() == ProducerMap::kNone) {
    return false;
  }
  map_.pack(map_.oldest());
  on_resized();
  return true;
}

// The broker evicts across all logs before the budget is nearly full, but it does not see a log that is being loaded.
// On a shard, evicting two lets a table that is too large shrink.
void ProducerTable::make_room() {
  size_t left = clock_.source == BatchSource::kDisk ? SIZE_MAX : 2;
  for (; left > 0 && map_.node_count() > ProducerBudget::kGuaranteedPerLog; --left) {
    const bool needs_room = charge_ && charge_->budget().nearly_full();
    if (!evict_oldest(needs_room) && !pack_oldest(needs_room)) return;
  }
}

void ProducerTable::on_resized() {
  if (!charge_) return;
  const size_t count = map_.node_count() + (map_.packed().bytes() / ProducerBudget::kBytesPerProducer);
  charge_->set(count, /*replays=*/clock_.source != BatchSource::kLive);
}

}  // namespace pelton::storage
