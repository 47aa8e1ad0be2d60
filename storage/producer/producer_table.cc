#include "storage/producer/producer_table.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {

void ProducerTable::join(std::shared_ptr<ProducerBudget> budget) {
  charge_ = std::make_unique<ProducerCharge>(std::move(budget));
  // A snapshot has no offset for a producer whose last write was a marker that raised its epoch.
  const auto order = [](const ProducerEntry& entry) {
    return std::pair(entry.empty() ? INT64_MAX : entry.last().last_offset, entry.last_timestamp);
  };
  by_age_.sort([&](const Node& a, const Node& b) { return order(a.entry) < order(b.entry); });
  for (Node& node : by_age_) stamp(node);
  on_resized();
  make_room(SIZE_MAX);
}

void ProducerTable::release_charge() {
  if (charge_) charge_->set(0);
}

const ProducerEntry* ProducerTable::find(int64_t id) const {
  const auto found = nodes_.find(id);
  return found == nodes_.end() ? nullptr : &found->second.entry;
}

bool ProducerTable::admit(int64_t id) {
  return !charge_ || nodes_.contains(id) || charge_->budget().admits(size()) || evict_oldest();
}

ProducerEntry& ProducerTable::write(int64_t id) {
  const auto [at, added] = nodes_.try_emplace(id);
  Node& node = at->second;
  if (added) {
    node.id = id;
    on_resized();
    make_room(2);  // The new node is not in the list yet. Evicting two lets a table that is too large shrink.
  }
  touch(node);
  return node.entry;
}

void ProducerTable::put(int64_t id, const ProducerEntry& entry) {
  Node& node = nodes_[id];
  node.id = id;
  node.entry = entry;
  touch(node);
  on_resized();
}

void ProducerTable::erase(int64_t id) {
  nodes_.erase(id);
  on_resized();
}

void ProducerTable::expire(int64_t wall_ms, int64_t expiration_ms) {
  const int64_t written_by_ms = clock_.now_ms - std::min(expiration_ms, ProducerBudget::kRetryWindowMs);
  std::erase_if(nodes_, [&](const auto& each) {
    const Node& node = each.second;
    if (node.entry.transaction_first_offset >= 0 || (charge_ && node.written_ms > written_by_ms)) return false;
    // A client's timestamp can have any value, so subtracting it could overflow.
    return node.entry.last_timestamp <= wall_ms - expiration_ms;
  });
  on_resized();
}

int64_t ProducerTable::evict(int64_t cutoff_ms, size_t& quota) {
  for (;; --quota) {
    const int64_t oldest_ms = oldest_write_ms(/*may_use_timestamp=*/true);
    const bool wanted = quota > 0 && oldest_ms <= cutoff_ms && charge_->budget().above_eviction_target();
    if (!wanted || !evict_oldest(/*may_use_timestamp=*/true)) return oldest_ms;
  }
}

void ProducerTable::stamp(Node& node) const {
  node.written_ms = clock_.now_ms - clock_.min_age_ms;
  node.historic = clock_.historic;
}

void ProducerTable::touch(Node& node) {
  stamp(node);
  node.unlink();
  by_age_.push_back(node);
}

// A segment that was just modified, or a refill, makes days of producers look recent. When they overflow the budget,
// their timestamps are the only information that can tell them apart.
int64_t ProducerTable::oldest_write_ms(bool may_use_timestamp) {
  while (!by_age_.empty() && by_age_.front().entry.transaction_first_offset >= 0) by_age_.pop_front();
  if (by_age_.empty()) return INT64_MAX;
  if (!charge_) return INT64_MIN;
  const Node& node = by_age_.front();
  const ProducerBudget& budget = charge_->budget();
  const int64_t written_ms = node.written_ms;
  if (!may_use_timestamp || node.historic == 0 || !budget.overflowed(clock_.now_ms)) return written_ms;
  if (size() <= std::max(budget.typical_count() / 8, ProducerBudget::kGuaranteedPerLog)) return written_ms;
  const int64_t claimed_age_ms =
      clock_.wall_ms - std::min(std::max<int64_t>(node.entry.last_timestamp, 0), clock_.wall_ms);
  return std::min(written_ms, clock_.now_ms - claimed_age_ms);
}

bool ProducerTable::evict_oldest(bool may_use_timestamp) {
  if (oldest_write_ms(may_use_timestamp) > clock_.now_ms - ProducerBudget::kRetryWindowMs) return false;
  erase(by_age_.front().id);
  return true;
}

// The broker evicts across all logs before the budget is nearly full, but it does not see a log that is being loaded.
void ProducerTable::make_room(size_t max_evictions) {
  for (; max_evictions > 0 && size() > ProducerBudget::kGuaranteedPerLog; --max_evictions) {
    if (size() <= kMaxIdle && !(charge_ && charge_->budget().nearly_full())) return;
    if (evict_oldest()) continue;
    if (!charge_ || !clock_.historic) return;
    ProducerBudget& budget = charge_->budget();
    const bool fits = budget.used() <= budget.limit() && size() <= ProducerBudget::kMaxPerLog;
    if (fits && !budget.overflowed(clock_.now_ms)) return;
    budget.note_overflow(clock_.now_ms);
    if (!evict_oldest(/*may_use_timestamp=*/true)) return;
  }
}

void ProducerTable::on_resized() {
  constexpr size_t kKeptBuckets = 64;
  if (nodes_.bucket_count() > std::max(kKeptBuckets, 8 * size())) nodes_.rehash(0);
  if (charge_) charge_->set(size());
}

}  // namespace pelton::storage
