#include "storage/producer/producer_budget.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {

size_t ProducerBudget::equal_share() const {
  return std::max(limit_ / std::max<size_t>(logs_.load(), 1), kGuaranteedPerLog);
}

// Over the last 1/8 of the budget, the count that a log may reach falls from the typical count to 0. The typical count
// is a mean that weights each log by its producers, so a large number of quiet logs does not lower it.
bool ProducerBudget::admits(size_t count) const {
  if (count < kGuaranteedPerLog) return true;
  const size_t total = std::max(used(), count);
  if (count >= kMaxPerLog || total >= limit_) return false;
  if (!nearly_full()) return true;
  const double typical = static_cast<double>(squares_.load()) / static_cast<double>(total);
  const double remaining = 8 * static_cast<double>(limit_ - total) / static_cast<double>(limit_);
  return static_cast<double>(count) < typical * remaining;
}

ProducerCharge::ProducerCharge(std::shared_ptr<ProducerBudget> budget) : budget_(std::move(budget)) {
  ++budget_->logs_;
}

ProducerCharge::~ProducerCharge() {
  set(0);
  --budget_->logs_;
}

// A decrease wraps around in both sums.
void ProducerCharge::set(size_t count) {
  if (count == count_) return;
  budget_->used_ += count - count_;
  budget_->squares_ += count * count - count_ * count_;
  count_ = count;
}

}  // namespace pelton::storage
