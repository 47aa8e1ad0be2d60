// A SubscriptionSet holds one shard's subscriptions of one kind, and ends those that no fetch uses any more.
//
// An unused subscription expires after 30 to 60 s, or at once if the set is over its budget. One that a fetch uses does
// not expire. It is about as large as that fetch's own state for the partition, so request memory bounds those.
// Sessions keep subscriptions between their fetches only within the budget.
//
// The set belongs to the origin shard, and outlives its requests and sessions.
#pragma once

#include <atomic>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstddef>
#include <memory>

#include "broker/data/subscription/aging_list.h"
#include "broker/data/subscription/subscription.h"
#include "reactor/core/shared_budget.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class SubscriptionSet {
 public:
  SubscriptionSet(BrokerShard& here, SharedBudget& budget) : here_(here), bytes_(budget) {}
  SubscriptionSet(const SubscriptionSet&) = delete;
  SubscriptionSet& operator=(const SubscriptionSet&) = delete;
  virtual ~SubscriptionSet() = default;

  [[nodiscard]] BrokerShard& here() const { return here_; }
  [[nodiscard]] size_t bytes() const { return bytes_.used(); }
  [[nodiscard]] bool is_over_budget(size_t more = 0) const { return bytes_.used() + more > bytes_.limit(); }
  // The budget also covers the watches with which sessions keep their subscriptions.
  void charge(size_t bytes) { bytes_.add(bytes); }
  void discharge(size_t bytes) { bytes_.subtract(bytes); }

  // Calls on_listed() of the subscriptions that were outdated while they wanted kListing. A fetch that does not look at
  // each of its partitions calls this first, because the delivery of an acknowledged change may still be on its way.
  void notice_changes() {
    if (listed_.load() != nullptr) take_listed();
  }

 protected:
  static void drop_pins_of(Subscription& subscription) { subscription.drop_pins(); }
  void drop_pins_of_ending();

 private:
  friend class Subscription;

  virtual std::unique_ptr<Subscription> extract(Subscription& subscription) = 0;

  void list_as_changed(Subscription& subscription);  // The owner calls it.
  void take_listed();
  void note_unused(Subscription& subscription);
  void on_timer();
  void end_unused();

  BrokerShard& here_;
  BudgetAccount bytes_;
  AgingList<Subscription, SubscriptionSet> unused_;
  IntrusiveList<Subscription, SubscriptionSet>
      ending_;  // They have left the table, and their owners are unlinking them.
  Timer timer_ = Timer::bind<&SubscriptionSet::on_timer>(this);
  DeferredWork end_unused_ = DeferredWork::bind<&SubscriptionSet::end_unused>(this);
  alignas(64) std::atomic<Subscription*> listed_ = nullptr;  // It is the top of a stack that the owners push onto.
};

// T is a Subscription with key() and bytes(). Its `Key` has a hash_value().
template <class T>
class SubscriptionTable : public SubscriptionSet {
 public:
  using Key = T::Key;
  using SubscriptionSet::SubscriptionSet;

  [[nodiscard]] size_t size() const { return table_.size(); }

  // The result is empty if there is no such subscription.
  SubscriptionRef<T> find(const Key& key) {
    const auto found = table_.find(key);
    return SubscriptionRef<T>(found != table_.end() ? found->get() : nullptr);
  }

  template <class... Arguments>
  SubscriptionRef<T> find_or_add(const Key& key, Arguments&&... arguments) {
    if (auto found = find(key)) return found;
    T* added = table_.insert(std::make_unique<T>(key, std::forward<Arguments>(arguments)...)).first->get();
    charge(added->bytes() + kEntryBytes);
    return SubscriptionRef<T>(added);
  }

  // Call this on all shards before any is destroyed, because the pins refer to segments of other shards.
  void drop_pins() {
    for (const auto& subscription : table_) drop_pins_of(*subscription);
    drop_pins_of_ending();
  }

 private:
  static constexpr size_t kEntryBytes = 32;  // This covers the table's entry and the allocator's rounding.

  struct ByKey {
    using is_transparent = void;
    static Key key(const Key& itself) { return itself; }
    static const Key& key(const std::unique_ptr<T>& subscription) { return subscription->key(); }
    size_t operator()(const auto& one) const { return hash_value(key(one)); }
    bool operator()(const auto& one, const auto& other) const { return key(one) == key(other); }
  };

  std::unique_ptr<Subscription> extract(Subscription& subscription) override {
    const auto found = table_.find(static_cast<T&>(subscription).key());
    discharge((*found)->bytes() + kEntryBytes);
    // Erasing by position does not look at the element again.
    std::unique_ptr<T> taken = std::move(const_cast<std::unique_ptr<T>&>(*found));
    table_.erase(found);
    return taken;
  }

  boost::unordered_flat_set<std::unique_ptr<T>, ByKey, ByKey> table_;
};

}  // namespace pelton::broker
