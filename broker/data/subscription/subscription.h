// A Subscription tells one shard, its origin, about a partition. All fetches of the origin that read the partition in
// the same way share it. See docs/design/fetch.md#subscriptions.
//
// The owner publishes *views* of the partition, which a subclass defines. A view is *current* until the owner outdates
// it. The owner does that before it acknowledges a change, so a current view is as good as a visit.
//
// At most one view is in flight. If the partition changes again meanwhile, the origin finds that view outdated and asks
// for another. If the origin is the owner, the subscription is *local*, and renew() takes a view inside the call.
//
// The origin's SubscriptionSet owns the object. Each member belongs to one of the two shards, except for the atomics.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "broker/replica/partition/watch_turns.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/shard.h"

namespace pelton::broker {

class SubscriptionSet;
struct BrokerShard;

class Subscription : public ListHook<SubscriptionSet> {
 public:
  // The origin asks for these until the next change.
  using Wants = uint8_t;
  static constexpr Wants kView = 1;
  static constexpr Wants kListing = 2;  // See SubscriptionSet::notice_changes().

  Subscription(SubscriptionSet& set, ShardId owner);
  Subscription(const Subscription&) = delete;
  Subscription& operator=(const Subscription&) = delete;
  virtual ~Subscription() = default;

  [[nodiscard]] ShardId owner_id() const { return owner_id_; }
  [[nodiscard]] bool is_local() const { return local_; }

  // The origin calls these.
  [[nodiscard]] uint64_t version() const { return version_.load(); }
  [[nodiscard]] bool is_current() const { return received_version_ == version(); }
  // Returns whether the origin's view was taken when version() was at least `then`.
  [[nodiscard]] bool has_view_since(uint64_t then) const { return received_version_ >= then; }
  // Asks the owner for a view, which it also sends without a change.
  void renew();

  // Publishes a view unless the origin has it. The owner calls this after a fetch's visit, and for renew().
  void refresh(BrokerShard& here) {
    owner_ = &here;
    on_refresh();
  }

 protected:
  // The origin calls these three. After want(), a view arrives with the next change, or soon if there has been one.
  void want(Wants wants);
  // Does the same without a renewal, for a caller that knows that the owner will call refresh().
  void expect(Wants wants);
  // Lets the owner publish again. Returns whether the view that has arrived is newer than the previous one.
  bool finish_delivery();

  // These run on the origin. on_delivery() copies what the owner has published, and then calls finish_delivery().
  virtual void on_delivery() = 0;
  virtual void on_listed() {}
  // Releases everything that pins a segment. The event loops have stopped.
  virtual void drop_pins() {}

  // The owner calls the rest.
  virtual void on_refresh() = 0;
  // Unlinks the object from everything on the owner's shard.
  virtual void unsubscribe() = 0;
  // Unlinks `armed`, so that further changes cost nothing.
  void outdate();
  // Call it after outdate(). If it returns true, the origin awaits a delivery, but one that is in flight will do.
  bool take_wants();
  [[nodiscard]] bool is_wanted() const { return (wants_.load() & kView) != 0; }
  // Returns false while the origin has not finished the previous delivery.
  [[nodiscard]] bool may_publish() const { return !delivering_.load(); }
  // Sends the view that the subclass has stored. It stays current only if `armed` is linked.
  void publish();
  [[nodiscard]] BrokerShard& owner() const { return *owner_; }
  [[nodiscard]] SubscriptionSet& set() const { return set_; }

  // It is linked on the owner while the last published view is current.
  PartitionWatch armed;

 private:
  friend class SubscriptionSet;
  template <class T>
  friend class SubscriptionRef;
  static constexpr Wants kRenewal = 4;  // `renewal_` is in flight.

  void acquire();
  void release();
  void on_delivered(Shard& origin);
  void on_renewal(Shard& owner);

  SubscriptionSet& set_;
  const ShardId owner_id_;
  const bool local_;
  BrokerShard* owner_ = nullptr;  // The owner sets it.

  // Each shard writes one of `version_` and `wants_`, and then reads the other. At least one sees the other's write.
  std::atomic<Wants> wants_ = 0;
  std::atomic<bool> delivering_ = false;
  std::atomic<bool> listed_ = false;
  std::atomic<uint64_t> version_ = 1;
  Subscription* next_listed_ = nullptr;

  // These belong to the origin.
  bool expects_ = false;  // A delivery will follow the next change, or is already due.
  bool ending_ = false;   // The owner has been asked to unsubscribe it, and must not get it again.
  uint32_t users_ = 0;
  uint64_t received_version_ = 0;

  uint64_t published_version_ = 0;  // It travels with the delivery.
  Message delivery_ = Message::bind<&Subscription::on_delivered>(this);
  Message renewal_ = Message::bind<&Subscription::on_renewal>(this);
};

// Keeps a subscription from expiring. Only the origin may create, move or destroy it.
template <class T>
class SubscriptionRef {
 public:
  SubscriptionRef() = default;
  explicit SubscriptionRef(T* subscription) : subscription_(subscription) {
    if (subscription_ != nullptr) subscription_->acquire();
  }
  SubscriptionRef(SubscriptionRef&& other) noexcept : subscription_(std::exchange(other.subscription_, nullptr)) {}
  SubscriptionRef& operator=(SubscriptionRef&& other) noexcept {
    std::swap(subscription_, other.subscription_);
    return *this;
  }
  ~SubscriptionRef() {
    if (subscription_ != nullptr) subscription_->release();
  }

  explicit operator bool() const { return subscription_ != nullptr; }
  T* operator->() const { return subscription_; }
  [[nodiscard]] T* get() const { return subscription_; }

 private:
  T* subscription_ = nullptr;
};

}  // namespace pelton::broker
