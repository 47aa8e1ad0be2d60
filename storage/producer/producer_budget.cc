#include "storage/producer/producer_budget.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {

size_t ProducerBudget::typical_count() const { return squares_.load() / std::max<size_t>(admitted_.load(), 1); }

// Over the last 1/8 of the budget, the count that a log may reach falls from the typical count to 0.
bool ProducerBudget::admits(size_t count) const {
  if (count < kGuaranteedPerLog) return true;
  const size_t total = std::max(admitted_.load(), count);
  if (count >= kMaxPerLog || total >= limit_) return false;
  return total < limit_ * 7 / 8 || count < typical_count() * 8 * (limit_ - total) / limit_;
}

bool ProducerBudget::begin_eviction() {
  return used() > limit_ * 3 / 4 && !paused_.load() && !evicting_.load() && !evicting_.exchange(true);
}

ProducerCharge::ProducerCharge(std::shared_ptr<ProducerBudget> budget) : budget_(std::move(budget)) {}

ProducerCharge::~ProducerCharge() { set(0); }

// A decrease wraps around in the sums.
void ProducerCharge::set(size_t count, bool replays) {
  if (count == admitted_ + replayed_) return;
  const size_t admitted = replays || count < admitted_ + replayed_ ? std::min(admitted_, count) : count - replayed_;
  budget_->admitted_ += admitted - admitted_;
  budget_->squares_ += (admitted * admitted) - (admitted_ * admitted_);
  budget_->replayed_ += count - admitted - replayed_;
  admitted_ = admitted;
  replayed_ = count - admitted;
}

}  // namespace pelton::storage
