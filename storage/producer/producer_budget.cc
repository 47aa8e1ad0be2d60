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

ProducerCharge::ProducerCharge(std::shared_ptr<ProducerBudget> budget) : budget_(std::move(budget)) {}

ProducerCharge::~ProducerCharge() { set(0); }

// A decrease wraps around in both sums.
void ProducerCharge::set(size_t count) {
  if (count == count_) return;
  budget_->used_ += count - count_;
  budget_->squares_ += count * count - count_ * count_;
  count_ = count;
}

}  // namespace pelton::storage
