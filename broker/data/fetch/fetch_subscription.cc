#include "broker/data/fetch/fetch_subscription.h"

#include <iterator>
#include <tuple>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/subscribed_reads.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kLookupIntervalNs = 50'000'000;

// Everything else in a view changes only together with the subscription's version.
auto unannounced_part(const PartitionView& view) {
  return std::tuple(view.serves, view.plain, view.follower_end, view.follower_log_start);
}

// The list is circular, so both neighbors of a sole watch are its head.
bool has_neighbor(PartitionWatch& watch) {
  if (!watch.is_linked()) return false;
  const auto linked = PartitionWatches::s_iterator_to(watch);
  return std::prev(linked) != std::next(linked);
}

}  // namespace

FetchSubscription::FetchSubscription(const Key& key, FetchSubscriptions& set, ShardId owner)
    : Subscription(set, owner), key_(key) {
  armed.owner = refresh_.owner = this;
  armed.moved = [](PartitionWatch& told) { static_cast<FetchSubscription*>(told.owner)->on_changed(); };
  refresh_.moved = [](PartitionWatch& told) { static_cast<FetchSubscription*>(told.owner)->on_refresh(); };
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

bool FetchSubscription::watch(PartitionWatch& watch, int64_t offset) {
  add_watch(watches_, watch);
  if (is_local()) return has_neighbor(watch) || has_neighbor(armed);
  // The load keeps a poll of many idle partitions from writing to cache lines that their owners read.
  if (wanted_offset_.load() != offset) wanted_offset_.store(offset);
  want(watch.immediate ? kView | kListing : kView);
  return has_neighbor(watch);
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
  if (!watches_.empty() && (newer || !is_current())) set().here().partitions->watch_turns().tell(watches_);
}

void FetchSubscription::on_listed() {
  if (!is_current()) set().here().partitions->watch_turns().tell_immediate(watches_);
}

void FetchSubscription::drop_pins() {
  drop_lookup();
  published_lookup_ = {};
}

// ---------------------------------------------------------------- the owner

// The watches of a local subscription are told without a new view, and the first one that needs it takes it.
void FetchSubscription::on_changed() {
  outdate();
  WatchTurns& turns = owner().partitions->watch_turns();
  if (is_local()) return turns.queue(watches_);
  if (take_wants() && !std::exchange(owes_view_, true)) turns.queue(refresh_);
}

void FetchSubscription::on_refresh() {
  const bool awaited = std::exchange(owes_view_, false) || is_wanted();
  refresh_.unlink();
  if (!may_publish()) return;
  BrokerShard& here = owner();
  const FetchShard& fetches = static_cast<FetchSubscriptions&>(set()).shards_[here.shard.id()];
  Partition* partition = here.partitions->find(key_.topic_id, key_.index);
  const PartitionView view = take_view(here, fetches, partition, key_);
  if (armed.is_linked() && unannounced_part(view) == unannounced_part(published_)) return;
  published_ = view;
  if (view.serves && !armed.is_linked()) partition->watch(armed, key_.reads_to == ReadsTo::kLogEnd);
  if (!view.serves && armed.is_linked()) outdate();
  if (const int64_t offset = wanted_offset_.load(); awaited && view.plain && offset < view.limit.offset)
    published_lookup_ = look_up_shared(here, fetches, key_, offset);
  publish();
}

void FetchSubscription::unsubscribe() {
  armed.unlink();
  refresh_.unlink();
}

// ---------------------------------------------------------------- FetchSubscriptions

void FetchSubscriptions::note_lookup(FetchSubscription& holder) {
  holders_.add(holder);
  if (!lookup_timer_.active()) here().start_timer(lookup_timer_, kLookupIntervalNs);
}

void FetchSubscriptions::age_lookups() {
  if (holders_.age()) here().start_timer(lookup_timer_, kLookupIntervalNs);
  drop_expired();
}

void FetchSubscriptions::drop_expired() {
  WorkBudget& budget = here().shard.loop().budget();
  for (WorkStep step(budget); FetchSubscription* holder = holders_.expired();) {
    if (step.must_yield()) return budget.defer(drop_expired_);
    holder->drop_lookup();
  }
}

}  // namespace pelton::broker
