// A FetchSubscription gives the fetches of one shard the offsets of a partition on another. If they wait,
// the owner also looks the records up once for all of them.
//
// The slice in the owner's message begins at the offset of the fetch that began to wait last. Each reader there takes
// its own pins, and the origin drops the slice after at most 100 ms.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "broker/core/shard/sharded.h"
#include "broker/data/fetch/fetch_wait.h"
#include "broker/data/subscription/subscription_set.h"
#include "storage/file/file_slice.h"

namespace pelton::broker {

class FetchSubscriptions;
struct FetchShard;

struct SubscribedView : PartitionView {
  // A read at the limit passes every check and has no effect, except for a follower that reports other offsets.
  bool plain = false;
  bool tracks_follower = false;
  int64_t follower_end = -1;  // The leader has recorded these two for the follower, which is in the ISR.
  int64_t follower_log_start = -1;
};

// All records from one offset up to the limit of the view. None of them belongs to an aborted transaction.
struct SharedLookup {
  int64_t offset = -1;
  int64_t idle_offset = 0;
  storage::FileSlice slice;
};

class FetchSubscription final : public Subscription, public ListHook<SharedLookup> {
 public:
  using Key = PartitionReader;

  FetchSubscription(const Key& key, FetchSubscriptions& set, ShardId owner);

  [[nodiscard]] const Key& key() const { return key_; }
  [[nodiscard]] static size_t bytes() { return sizeof(FetchSubscription); }

  // The origin calls these.
  [[nodiscard]] const SubscribedView& view() const { return view_; }
  // Returns null unless the view came with the records from this offset, and they have at most `max_bytes`.
  const SharedLookup* use_lookup(int64_t offset, int64_t max_bytes);
  // A reader is at the limit. If it alone has used the lookup, no other is likely to come.
  void note_reader_at_limit();
  void drop_lookup();
  // The next view comes with the records from the `offset` of the latest of these calls.
  void watch(PartitionWatch& watch, int64_t offset);
  // Returns false, and links nothing, unless the view is current.
  bool watch_standing(StandingWatch& watch, int64_t offset);

 private:
  void want_offset(int64_t offset);
  void on_delivery() override;
  void on_listed() override;
  void drop_pins() override;

  void on_refresh() override;
  void unsubscribe() override;
  void on_changed(PartitionWatches& line);

  const Key key_;
  std::atomic<int64_t> wanted_offset_ = INT64_MAX;

  // These belong to the origin.
  SubscribedView view_;
  SharedLookup lookup_;
  uint8_t lookup_users_ = 0;  // It counts up to 2.
  PartitionWatches watches_;

  // These belong to the owner. The origin copies the view and takes the lookup while it finishes a delivery.
  bool owes_view_ = false;  // `refresh_` is in the line of the WatchTurns, or is being told.
  PartitionWatch refresh_;
  SubscribedView published_;
  SharedLookup published_lookup_;
};

// The fetch subscriptions of one origin shard. It drops their lookups after at most 100 ms, so an idle subscription
// pins no segment. Until then, they also serve readers that were not waiting yet.
class FetchSubscriptions final : public SubscriptionTable<FetchSubscription> {
 public:
  FetchSubscriptions(BrokerShard& here, SharedBudget& budget, const Sharded<const FetchShard>& shards)
      : SubscriptionTable(here, budget), shards_(shards) {}

  SubscriptionRef<FetchSubscription> subscribe(const PartitionReader& reader, ShardId owner) {
    return find_or_add(reader, *this, owner);
  }

 private:
  friend class FetchSubscription;

  void note_lookup(FetchSubscription& holder);
  void age_lookups();
  void drop_expired();

  const Sharded<const FetchShard>& shards_;
  AgingList<FetchSubscription, SharedLookup> holders_;
  Timer lookup_timer_ = Timer::bind<&FetchSubscriptions::age_lookups>(this);
  DeferredWork drop_expired_ = DeferredWork::bind<&FetchSubscriptions::drop_expired>(this);
};

}  // namespace pelton::broker
