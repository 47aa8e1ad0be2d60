#include "broker/data/subscription/subscription.h"

#include "broker/core/shard/broker_shard.h"
#include "broker/data/subscription/subscription_set.h"

namespace pelton::broker {

Subscription::Subscription(SubscriptionSet& set, ShardId owner)
    : set_(set), owner_id_(owner), local_(owner == set.here().shard.id()) {
  armed.immediate = true;
}

void Subscription::acquire() {
  if (users_++ == 0) unlink();
}

void Subscription::release() {
  if (--users_ == 0) set_.note_unused(*this);
}

void Subscription::want(Wants wants) {
  const bool expected = expects_;
  expect(wants);
  if (!expected && !is_current()) renew();
}

// The load keeps a poll of many idle partitions from writing to cache lines that their owners read.
void Subscription::expect(Wants wants) {
  expects_ = true;
  if ((wants_.load() & wants) != wants) wants_.fetch_or(wants);
}

void Subscription::renew() {
  if (ending_) return;
  if (local_) return refresh(set_.here());
  if ((wants_.fetch_or(kRenewal) & kRenewal) == 0) set_.here().shard.send(owner_id_, renewal_);
}

void Subscription::on_renewal(Shard& owner) {
  wants_.fetch_and(static_cast<Wants>(~kRenewal));
  refresh(owner.context<BrokerShard>());
}

void Subscription::outdate() {
  armed.unlink();
  version_.fetch_add(1);
}

bool Subscription::take_wants() {
  const Wants taken = wants_.fetch_and(kRenewal);
  if ((taken & kListing) != 0) set_.list_as_changed(*this);
  return (taken & kView) != 0;
}

void Subscription::publish() {
  published_version_ = version();
  if (!armed.is_linked()) outdate();
  if (local_) return on_delivery();
  delivering_.store(true);
  owner().shard.send(set_.here().shard.id(), delivery_);
}

void Subscription::on_delivered(Shard&) {
  on_delivery();
  set_.notice_changes();
}

// The owner skips a delivery while another is in flight. The caller of want() then finds this view outdated.
bool Subscription::finish_delivery() {
  const bool newer = std::exchange(received_version_, published_version_) != published_version_;
  expects_ = false;
  delivering_.store(false);
  return newer;
}

}  // namespace pelton::broker
