// A ShareSubscription stands for all fetches of one shard that wait for a share partition on another.
//
// Its view only says that there is nothing to acquire. It also has a place in the share partition's queue of waiters.
// When its turn comes, the owner *offers* the records, and the origin wakes one fetch, which visits the owner. Until
// then, or until the origin declines, the share partition wakes nobody else. A record therefore wakes one shard, and
// those before it in the queue whose fetches have ended meanwhile.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/data/share/share_sessions.h"
#include "broker/data/share/share_waiter.h"
#include "broker/data/subscription/subscription_set.h"

namespace pelton::broker::share {

class ShareShard;

class ShareSubscription final : public Subscription, private ShareWaiter {
 public:
  struct Key {
    std::string_view group_id;
    PartitionId id;

    friend bool operator==(const Key&, const Key&) = default;
  };

  ShareSubscription(const Key& key, ShareShard& origin, ShardId owner);

  [[nodiscard]] const Key& key() const { return key_; }
  [[nodiscard]] size_t bytes() const { return sizeof(ShareSubscription) + group_id_.size(); }

  // The origin calls these. An offer is never current.
  [[nodiscard]] bool is_idle() const { return is_current(); }
  void wait(ShareWaiter& waiter);

 private:
  void on_delivery() override;
  ShareWaiter& least_demanding();
  void send_to_owner(ShareWaiter& waiter);

  void on_refresh() override;
  bool wake() override;
  void unsubscribe() override;

  const std::string group_id_;
  const Key key_;
  ShareShard& owner_shard_;
  std::atomic<uint64_t> least_bytes_ = 1;  // No waiter of the origin needs fewer bytes. Only the origin writes it.
  IntrusiveList<ShareWaiter, ShareWaiter> waiters_;  // They belong to the origin.
  bool offers_ = false;                              // It travels with the delivery.
};

size_t hash_value(const ShareSubscription::Key& key);

class ShareSubscriptions final : public SubscriptionTable<ShareSubscription> {
 public:
  using SubscriptionTable::SubscriptionTable;
};

}  // namespace pelton::broker::share
