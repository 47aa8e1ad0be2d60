#include "storage/producer/producer_table.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace pelton::storage {

void ProducerTable::join(std::shared_ptr<ProducerBudget> budget) {
  charge_ = std::make_unique<ProducerCharge>(std::move(budget));
  using Age = std::pair<int64_t, int64_t>;
  std::vector<std::pair<Age, Position>> order;
  order.reserve(size());
  for (Position position = map_.oldest(); position != ProducerMap::kNone; position = map_.newer_than(position)) {
    const ProducerEntry& entry = map_[position].entry;
    // A snapshot has no offset for a producer whose last write was a marker that raised its epoch.
    order.emplace_back(Age(entry.empty() ? INT64_MAX : entry.last().last_offset, entry.last_timestamp), position);
  }
  std::ranges::stable_sort(order, {}, &std::pair<Age, Position>::first);
  for (const auto& [age, position] : order) touch(position);
  on_resized();
  make_room(SIZE_MAX);
}

void ProducerTable::release_charge() {
  if (charge_) charge_->set(0);
}

bool ProducerTable::admit(int64_t id) {
  return !charge_ || find(id) != nullptr || charge_->budget().admits(size()) || evict_oldest();
}

ProducerEntry& ProducerTable::write(int64_t id) {
  if (const Position known = map_.position_of(id); known != ProducerMap::kNone) return touch(known);
  map_.add(id);
  on_resized();
  make_room(2);  // The new producer is not in the list yet. Evicting two lets a table that is too large shrink.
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
  if (producer.entry.transaction_first_offset >= 0 || (charge_ && producer.written_ms > written_by_ms)) return;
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
    const bool wanted = quota > 0 && oldest_ms <= cutoff_ms && charge_->budget().above_eviction_target();
    if (!wanted || !evict_oldest()) return oldest_ms;
  }
}

ProducerEntry& ProducerTable::touch(Position position) {
  map_.make_newest(position);
  StoredProducer& producer = map_.edit(position);
  producer.written_ms = clock_.now_ms - clock_.min_age_ms;
  return producer.entry;
}

int64_t ProducerTable::oldest_write_ms() {
  for (; map_.oldest() != ProducerMap::kNone; map_.unlist(map_.oldest())) {
    const StoredProducer& oldest = map_[map_.oldest()];
    if (oldest.entry.transaction_first_offset < 0) return charge_ ? oldest.written_ms : INT64_MIN;
  }
  return INT64_MAX;
}

bool ProducerTable::evict_oldest() {
  if (oldest_write_ms() > clock_.now_ms - ProducerBudget::kRetryWindowMs) return false;
  erase(map_[map_.oldest()].id);
  return true;
}

// A replay makes days of producers look recent. A leader admits a producer beyond kMaxPerLog only by evicting an idle
// one, so the excess was idle already then. Apache Kafka has no such limit, so a recent timestamp overrules this.
bool ProducerTable::repeat_eviction() {
  if (!clock_.historic || size() <= ProducerBudget::kMaxPerLog || map_.oldest() == ProducerMap::kNone) return false;
  if (map_[map_.oldest()].entry.last_timestamp > clock_.wall_ms - ProducerBudget::kRetryWindowMs) return false;
  erase(map_[map_.oldest()].id);
  return true;
}

// The broker evicts across all logs before the budget is nearly full, but it does not see a log that is being loaded.
void ProducerTable::make_room(size_t max_evictions) {
  for (; max_evictions > 0 && size() > ProducerBudget::kGuaranteedPerLog; --max_evictions) {
    if (size() <= kMaxIdle && !(charge_ && charge_->budget().nearly_full())) return;
    if (!evict_oldest() && !repeat_eviction()) return;
  }
}

void ProducerTable::on_resized() {
  if (charge_) charge_->set(size());
}

}  // namespace pelton::storage
