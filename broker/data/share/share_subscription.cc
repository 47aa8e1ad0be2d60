#include "broker/data/share/share_subscription.h"

#include <boost/container_hash/hash.hpp>
#include <functional>

#include "broker/data/share/share_partition.h"
#include "broker/data/share/share_shard.h"

namespace pelton::broker::share {

size_t hash_value(const ShareSubscription::Key& key) {
  size_t hash = std::hash<std::string_view>{}(key.group_id) ^ std::hash<Uuid>{}(key.id.topic_id);
  boost::hash_combine(hash, key.id.index);
  boost::hash_combine(hash, key.min_bytes);
  return hash;
}

ShareSubscription::ShareSubscription(const Key& key, ShareShard& origin, ShardId owner)
    : Subscription(origin.subscriptions(), owner),
      group_id_(key.group_id),
      key_{.group_id = group_id_, .id = key.id, .min_bytes = key.min_bytes},
      owner_shard_(origin.all()[owner]) {
  armed.owner = this;
  armed.changed = [](StandingWatch& watch, PartitionWatches&) {
    static_cast<ShareSubscription*>(watch.owner)->outdate();
  };
}

// ---------------------------------------------------------------- the origin

void ShareSubscription::wait(ShareWaiter& waiter) {
  waiter.min_bytes == 0 ? waiters_.push_front(waiter) : waiters_.push_back(waiter);
  want(kView);
}

void ShareSubscription::on_delivery() {
  const bool offered = offers_;
  finish_delivery();
  const auto wake_first = [this] {
    ShareWaiter& first = waiters_.front();
    waiters_.pop_front();
    if (!waiters_.empty()) expect(kView);  // The visit refreshes the subscription.
    first.wake();
  };
  // A fetch with a min_bytes of 0 only waits until the share partition is ready.
  if (!waiters_.empty() && (offered || waiters_.front().min_bytes == 0)) return wake_first();
  if (offered) return renew();  // This declines the offer.
  if (!waiters_.empty()) want(kView);
}

// ---------------------------------------------------------------- the owner

void ShareSubscription::on_refresh() {
  SharePartition* shared = owner_shard_.find(group_id_, key_.id);
  if (shared == nullptr) {
    ShareWaiter::unlink();
    wake();  // A fetch creates the share partition, or learns why it cannot.
    return;
  }
  shared->end_offer(*this);
  min_bytes = shared->is_ready() ? key_.min_bytes : 0;
  if (!ShareWaiter::is_linked()) shared->wait(*this);
  if (armed.is_linked() || !may_publish() || !shared->watch_if_idle(armed)) return;
  offers_ = false;
  publish();
}

bool ShareSubscription::wake() {
  outdate();
  if (take_wants() == 0 || !may_publish()) return false;
  offers_ = true;
  publish();
  return true;
}

void ShareSubscription::unsubscribe() {
  armed.unlink();
  ShareWaiter::unlink();
  if (SharePartition* shared = owner_shard_.find(group_id_, key_.id)) shared->end_offer(*this);
}

}  // namespace pelton::broker::share
