#include "broker/data/fetch/fetch_subscription.h"

#include <tuple>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/subscribed_reads.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kLookupIntervalNs = 50'000'000;

// Everything else in a view changes only together with the subscription's version.
auto unannounced_part(const SubscribedView& view) {
  return std::tuple(view.serves, view.plain, view.follower_end, view.follower_log_start);
}

Subscription::Wants wants_of(bool records) { return records ? Subscription::kRecords : Subscription::kView; }

}  // namespace

FetchSubscription::FetchSubscription(const Key& key, FetchSubscriptions& set, ShardId owner)
    : Subscription(set, owner), key_(key) {
  armed.owner = refresh_.owner = this;
  armed.changed = [](StandingWatch& watch, PartitionWatches& line) {
    static_cast<FetchSubscription*>(watch.owner)->on_changed(line);
  };
  refresh_.moved = [](void* self) { static_cast<FetchSubscription*>(self)->on_refresh(); };
}

// ---------------------------------------------------------------- the origin

const SharedLookup* FetchSubscription::use_lookup(int64_t offset, int64_t max_bytes) {
  if (lookup_.slice.length == 0 || lookup_.offset != offset || lookup_.slice.length > max_bytes) return nullptr;
  if (lookup_users_ < 2) ++lookup_users_;
  return &lookup_;
}

void FetchSubscription::note_reader_at_limit() {
  if (lookup_users_ == 1) drop_lookup();
}

void FetchSubscription::drop_lookup() {
  ListHook<SharedLookup>::unlink();
  lookup_ = {};
  lookup_users_ = 0;
}

void FetchSubscription::watch(PartitionWatch& watch, bool wants_records) {
  watches_.push_back(watch);
  want(wants_of(wants_records));
}

bool FetchSubscription::watch_standing(StandingWatch& watch, bool wants_records) {
  want(wants_of(wants_records) | kListing);
  if (!is_current()) return false;
  watches_.push_front(watch);
  return true;
}

void FetchSubscription::on_delivery() {
  view_ = published_;
  SharedLookup lookup = std::exchange(published_lookup_, {});
  const bool newer = finish_delivery();
  if (newer) drop_lookup();
  if (newer && lookup.slice.length > 0) {
    lookup_ = std::move(lookup);
    static_cast<FetchSubscriptions&>(set()).note_lookup(*this);
  }
  if (newer || !is_current()) set().here().partitions->watch_turns().tell(watches_);
}

void FetchSubscription::on_listed() {
  if (!is_current()) set().here().partitions->watch_turns().tell_standing(watches_);
}

void FetchSubscription::drop_pins() {
  drop_lookup();
  published_lookup_ = {};
}

// ---------------------------------------------------------------- the owner

void FetchSubscription::on_changed(PartitionWatches& line) {
  outdate();
  const Wants wants = take_wants();
  owes_records_ = owes_records_ || (wants & kRecords) != 0;
  if (wants != 0 && !refresh_.is_linked()) line.push_back(refresh_);
}

void FetchSubscription::on_refresh() {
  refresh_.unlink();
  const bool with_records = std::exchange(owes_records_, false) || (wants() & kRecords) != 0;
  if (!may_publish()) return;
  BrokerShard& here = owner();
  const FetchShard& fetches = static_cast<FetchSubscriptions&>(set()).shards_[here.shard.id()];
  Partition* partition = here.partitions->find(key_.topic_id, key_.index);
  const SubscribedView view = take_view(here, fetches, partition, key_);
  if (armed.is_linked() && unannounced_part(view) == unannounced_part(published_)) return;
  const SubscribedView previous = std::exchange(published_, view);
  if (view.serves && !armed.is_linked()) partition->watch_standing(armed, key_.reads_to == ReadsTo::kLogEnd);
  if (!view.serves && armed.is_linked()) outdate();
  // The readers that have waited are at the previous limit.
  if (with_records && view.plain && previous.serves && previous.limit.offset < view.limit.offset)
    published_lookup_ = look_up_shared(here, fetches, key_, previous.limit.offset);
  publish();
}

void FetchSubscription::unsubscribe() {
  armed.unlink();
  refresh_.unlink();
}

// ---------------------------------------------------------------- FetchSubscriptions

void FetchSubscriptions::note_lookup(FetchSubscription& holder) {
  recent_.push_back(holder);
  if (!timer_.active()) here().start_timer(timer_, kLookupIntervalNs);
}

void FetchSubscriptions::on_timer() {
  expired_.splice(expired_.end(), aging_);
  aging_.swap(recent_);
  if (!aging_.empty()) here().start_timer(timer_, kLookupIntervalNs);
  drop_expired();
}

void FetchSubscriptions::drop_expired() {
  WorkBudget& budget = here().shard.loop().budget();
  for (WorkStep step(budget); !expired_.empty();) {
    if (step.must_yield()) return budget.defer(drop_expired_);
    expired_.front().drop_lookup();
  }
}

}  // namespace pelton::broker
