#include "broker/data/share/share_subscription.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <functional>
#include <utility>

#include "broker/data/share/share_partition.h"
#include "broker/data/share/share_shard.h"

namespace pelton::broker::share {

size_t hash_value(const ShareSubscription::Key& key) {
  size_t hash = std::hash<std::string_view>{}(key.group_id) ^ std::hash<Uuid>{}(key.id.topic_id);
  boost::hash_combine(hash, key.id.index);
  return hash;
}

ShareSubscription::ShareSubscription(const Key& key, ShareShard& origin, ShardId owner)
    : Subscription(origin.subscriptions(), owner),
      group_id_(key.group_id),
      key_{.group_id = group_id_, .id = key.id},
      owner_shard_(origin.all()[owner]) {
  armed.owner = this;
  armed.moved = [](PartitionWatch& told) { static_cast<ShareSubscription*>(told.owner)->outdate(); };
}

// ---------------------------------------------------------------- the origin

void ShareSubscription::wait(ShareWaiter& waiter) {
  const uint64_t bytes = std::max<uint64_t>(waiter.min_bytes, 1);
  const bool lowers = bytes < least_bytes_.load();
  if (lowers || waiters_.empty()) least_bytes_.store(bytes);
  waiter.min_bytes == 0 ? waiters_.push_front(waiter) : waiters_.push_back(waiter);
  want(kView);
  if (lowers) renew();
}

void ShareSubscription::on_delivery() {
  const bool offered = offers_;
  finish_delivery();
  if (offered && waiters_.empty()) return renew();  // This declines the offer.
  if (offered) return send_to_owner(least_demanding());
  // A fetch with a min_bytes of 0 only waits until the share partition is ready.
  while (!waiters_.empty() && waiters_.front().min_bytes == 0) send_to_owner(waiters_.front());
  if (!waiters_.empty()) want(kView);
}

ShareWaiter& ShareSubscription::least_demanding() {
  ShareWaiter* least = &waiters_.front();
  for (auto at = waiters_.begin(); at != waiters_.end() && least->min_bytes > least_bytes_.load(); ++at)
    if (at->min_bytes < least->min_bytes) least = &*at;
  least_bytes_.store(std::max<uint64_t>(least->min_bytes, 1));
  return *least;
}

void ShareSubscription::send_to_owner(ShareWaiter& waiter) {
  waiter.unlink();
  if (!waiters_.empty()) expect(kView);  // The visit refreshes the subscription.
  waiter.wake();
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
  const uint64_t bytes = shared->is_ready() ? least_bytes_.load() : 0;
  if (bytes < std::exchange(min_bytes, bytes)) ShareWaiter::unlink();
  if (!ShareWaiter::is_linked()) shared->wait(*this);
  if (armed.is_linked() || !may_publish() || !shared->watch_if_idle(armed)) return;
  offers_ = false;
  publish();
}

bool ShareSubscription::wake() {
  outdate();
  if (!take_wants() || !may_publish()) return false;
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
