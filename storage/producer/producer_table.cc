#include "storage/producer/producer_table.h"

#include <algorithm>
#include <iterator>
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

bool ProducerTable::has_expired(const Node& node, int64_t wall_ms, int64_t expiration_ms) const {
  const int64_t written_by_ms = clock_.now_ms - std::min(expiration_ms, ProducerBudget::kRetryWindowMs);
  if (node.entry.transaction_first_offset >= 0 || (charge_ && node.written_ms > written_by_ms)) return false;
  // A client's timestamp can have any value, so subtracting it could overflow.
  return node.entry.last_timestamp <= wall_ms - expiration_ms;
}

void ProducerTable::expire(int64_t wall_ms, int64_t expiration_ms) {
  std::erase_if(nodes_, [&](const auto& each) { return has_expired(each.second, wall_ms, expiration_ms); });
  on_resized();
}

// The table shrinks only at the end, because that changes the order of the producers.
bool ProducerTable::expire_some(int64_t wall_ms, int64_t expiration_ms, int64_t& next_id, WorkStep& step) {
  auto next = nodes_.find(next_id);
  if (next == nodes_.end()) next = nodes_.begin();
  while (next != nodes_.end()) {
    next = has_expired(next->second, wall_ms, expiration_ms) ? nodes_.erase(next) : std::next(next);
    if (next == nodes_.end() || !step.must_yield()) continue;
    next_id = next->first;
    if (charge_) charge_->set(size());
    return false;
  }
  on_resized();
  return true;
}

int64_t ProducerTable::evict(int64_t cutoff_ms, size_t& quota) {
  for (;; --quota) {
    const int64_t oldest_ms = oldest_write_ms();
    const bool wanted = quota > 0 && oldest_ms <= cutoff_ms && charge_->budget().above_eviction_target();
    if (!wanted || !evict_oldest()) return oldest_ms;
  }
}

void ProducerTable::stamp(Node& node) const { node.written_ms = clock_.now_ms - clock_.min_age_ms; }

void ProducerTable::touch(Node& node) {
  stamp(node);
  node.unlink();
  by_age_.push_back(node);
}

int64_t ProducerTable::oldest_write_ms() {
  while (!by_age_.empty() && by_age_.front().entry.transaction_first_offset >= 0) by_age_.pop_front();
  if (by_age_.empty()) return INT64_MAX;
  return charge_ ? by_age_.front().written_ms : INT64_MIN;
}

bool ProducerTable::evict_oldest() {
  if (oldest_write_ms() > clock_.now_ms - ProducerBudget::kRetryWindowMs) return false;
  erase(by_age_.front().id);
  return true;
}

// A replay makes days of producers look recent. A leader admits a producer beyond kMaxPerLog only by evicting an idle
// one, so the excess was idle already then. Apache Kafka has no such limit, so a recent timestamp overrules this.
bool ProducerTable::repeat_eviction() {
  if (!clock_.historic || size() <= ProducerBudget::kMaxPerLog || by_age_.empty()) return false;
  if (by_age_.front().entry.last_timestamp > clock_.wall_ms - ProducerBudget::kRetryWindowMs) return false;
  erase(by_age_.front().id);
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
  constexpr size_t kKeptBuckets = 64;
  if (nodes_.bucket_count() > std::max(kKeptBuckets, 8 * size())) nodes_.rehash(0);
  if (charge_) charge_->set(size());
}

}  // namespace pelton::storage
