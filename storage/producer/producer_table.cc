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
  return !charge_ || find(id) != nullptr || charge_->budget().admits(charge_->admitted()) ||
         evict_oldest(/*needs_room=*/true);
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
  for (auto left = static_cast<Position>(size()); left > 0;) expire_at(--left, wall_ms, expiration_ms);
  on_resized();
}

// A producer only ever moves to a lower position, so a pass from the end misses none.
bool ProducerTable::expire_some(int64_t wall_ms, int64_t expiration_ms, int64_t& cursor, WorkStep& step) {
  auto left = static_cast<Position>(cursor < 0 ? size() : std::min(size(), static_cast<size_t>(cursor)));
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

int64_t ProducerTable::oldest_write_ms() {
  for (; map_.oldest() != ProducerMap::kNone; map_.unlist(map_.oldest())) {
    const StoredProducer& oldest = map_[map_.oldest()];
    if (oldest.entry.transaction_first_offset >= 0) continue;
    // All producers are at least as old as the current batch, even those that an earlier replay took for recent.
    return charge_ ? std::min(last_write_ms(oldest), clock_.now_ms - batch_age_ms_) : INT64_MIN;
  }
  return INT64_MAX;
}

// This is the one rule by which running logs and replays drop their oldest producer.
bool ProducerTable::evict_oldest(bool needs_room) {
  if (oldest_write_ms() > clock_.now_ms - ProducerBudget::kRetryWindowMs) return false;
  const StoredProducer& oldest = map_[map_.oldest()];
  const bool expired = oldest.entry.last_timestamp <= clock_.wall_ms - clock_.expiration_ms;
  if (!needs_room && !expired && size() <= kMaxIdle) return false;
  erase(oldest.id);
  return true;
}

// This bounds a replay without an idle offset. A leader admits a producer beyond kMaxPerLog only by evicting an idle
// one, so the excess was idle already then. Apache Kafka has no such limit, so a recent timestamp spares a producer.
bool ProducerTable::repeat_eviction() {
  if (clock_.source == BatchSource::kLive || size() <= ProducerBudget::kMaxPerLog + spared_) return false;
  if (map_.oldest() == ProducerMap::kNone) return false;
  const StoredProducer& oldest = map_[map_.oldest()];
  if (oldest.entry.last_timestamp > clock_.wall_ms - clock_.min_age_ms - ProducerBudget::kRetryWindowMs) {
    map_.make_newest(map_.oldest());
    ++spared_;
  } else {
    erase(oldest.id);
  }
  return true;
}

// The broker evicts across all logs before the budget is nearly full, but it does not see a log that is being loaded.
// On a shard, evicting two lets a table that is too large shrink.
void ProducerTable::make_room() {
  size_t left = clock_.source == BatchSource::kDisk ? SIZE_MAX : 2;
  for (; left > 0 && size() > ProducerBudget::kGuaranteedPerLog; --left) {
    if (!evict_oldest(charge_ && charge_->budget().nearly_full()) && !repeat_eviction()) return;
  }
}

void ProducerTable::on_resized() {
  spared_ = std::min(spared_, size());
  if (charge_) charge_->set(size(), /*replays=*/clock_.source != BatchSource::kLive);
}

}  // namespace pelton::storage
