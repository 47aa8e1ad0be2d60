#include "broker/data/subscription/subscription_set.h"

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kExpiryIntervalNs = 30'000'000'000;

}  // namespace

void SubscriptionSet::drop_pins_of_ending() {
  for (Subscription& subscription : ending_) subscription.drop_pins();
}

void SubscriptionSet::list_as_changed(Subscription& subscription) {
  if (subscription.listed_.exchange(true)) return;
  subscription.next_listed_ = listed_.load();
  while (!listed_.compare_exchange_weak(subscription.next_listed_, &subscription)) {
  }
}

void SubscriptionSet::take_listed() {
  for (Subscription* next = listed_.exchange(nullptr); next != nullptr;) {
    Subscription& subscription = *std::exchange(next, next->next_listed_);
    subscription.listed_.store(false);
    subscription.on_listed();
  }
}

void SubscriptionSet::note_unused(Subscription& subscription) {
  unused_.add(subscription);
  if (!timer_.active()) here_.start_timer(timer_, kExpiryIntervalNs);
  if (!end_unused_.pending() && is_over_budget()) here_.shard.loop().budget().defer(end_unused_);
}

void SubscriptionSet::on_timer() {
  if (unused_.age()) here_.start_timer(timer_, kExpiryIntervalNs);
  end_unused();
}

// The call follows a renewal that is in flight, and its reply follows the last delivery.
void SubscriptionSet::end_unused() {
  constexpr size_t kCost = 4;
  std::map<ShardId, std::vector<std::unique_ptr<Subscription>>> by_owner;
  WorkBudget& budget = here_.shard.loop().budget();
  for (WorkStep step(budget); Subscription* subscription = is_over_budget() ? unused_.oldest() : unused_.expired();) {
    if (step.must_yield(kCost)) {
      budget.defer(end_unused_);
      break;
    }
    subscription->ending_ = true;
    subscription->unlink();
    ending_.push_back(*subscription);
    by_owner[subscription->owner_id_].push_back(extract(*subscription));
  }
  for (auto& [owner, batch] : by_owner) {
    auto unsubscribe = [ended = std::move(batch)](BrokerShard&) {
      for (const auto& subscription : ended) subscription->unsubscribe();
    };
    here_.calls.post(owner, std::move(unsubscribe), [this] { notice_changes(); });
  }
}

}  // namespace pelton::broker
