#include "storage/producer/producer_budget.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {

size_t ProducerBudget::typical_count() const { return squares_.load() / std::max<size_t>(used(), 1); }

// Over the last 1/8 of the budget, the count that a log may reach falls from the typical count to 0.
bool ProducerBudget::admits(size_t count) const {
  if (count < kGuaranteedPerLog) return true;
  const size_t total = std::max(used(), count);
  if (count >= kMaxPerLog || total >= limit_) return false;
  return !nearly_full() || count < typical_count() * 8 * (limit_ - total) / limit_;
}

// A load that began long ago may pass an earlier time than another has noted.
void ProducerBudget::note_overflow(int64_t now_ms) {
  if (now_ms > overflow_ms_.load()) overflow_ms_ = now_ms;
  if (paused_.load()) paused_ = false;
}

size_t ProducerBudget::protected_count() const {
  return std::clamp(limit_ / 8 / std::max<size_t>(large_logs_.load(), 1), kGuaranteedPerLog, kMaxPerLog / 8);
}

bool ProducerBudget::begin_eviction() {
  return used() > limit_ * 3 / 4 && !paused_.load() && !evicting_.load() && !evicting_.exchange(true);
}

ProducerCharge::ProducerCharge(std::shared_ptr<ProducerBudget> budget) : budget_(std::move(budget)) {}

ProducerCharge::~ProducerCharge() { set(0); }

// A decrease wraps around in both sums.
void ProducerCharge::set(size_t count) {
  if (count == count_) return;
  budget_->used_ += count - count_;
  budget_->squares_ += count * count - count_ * count_;
  const bool was_large = count_ > ProducerBudget::kGuaranteedPerLog;
  const bool is_large = count > ProducerBudget::kGuaranteedPerLog;
  if (is_large && !was_large) ++budget_->large_logs_;
  if (was_large && !is_large) --budget_->large_logs_;
  count_ = count;
}

}  // namespace pelton::storage
