#include "broker/replica/remote/ordered_budget.h"

namespace pelton::broker {

bool OrderedBudget::reserve_or_queue(size_t shard, uint64_t amount, uint64_t limit) {
  Place& place = places_[shard];
  if (reserve(place.ticket, amount, limit)) {
    cancel(shard);
    return true;
  }
  if (place.amount != amount) place.amount = amount;
  if (place.ticket == kNotQueued) place.ticket = next_ticket_++;
  return false;
}

// Places share cache lines, so they are written only when they change.
void OrderedBudget::cancel(size_t shard) {
  if (places_[shard].ticket != kNotQueued) places_[shard].ticket = kNotQueued;
}

uint64_t OrderedBudget::awaited_before(uint64_t ticket) const {
  uint64_t sum = 0;
  for (const Place& place : places_) {
    if (place.ticket < ticket) sum += place.amount;
  }
  return sum;
}

bool OrderedBudget::reserve(uint64_t ticket, uint64_t amount, uint64_t limit) {
  const uint64_t withheld = awaited_before(ticket);
  for (uint64_t used = used_; used + withheld + amount <= limit;) {
    if (used_.compare_exchange_weak(used, used + amount)) return true;
  }
  return false;
}

}  // namespace pelton::broker
