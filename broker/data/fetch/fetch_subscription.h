// A FetchSubscription gives the fetches of one shard the offsets of a partition, and is their only way to watch it.
// If they wait for another shard, that owner also looks the records up once for all of them.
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
  [[nodiscard]] const PartitionView& view() const { return view_; }
  // Returns null unless the view came with the records from this offset, and they have at most `max_bytes`.
  const SharedLookup* use_lookup(int64_t offset, int64_t max_bytes);
  // A reader is at the limit. If it alone has used the lookup, no other is likely to come.
  void note_reader_at_limit();
  void drop_lookup();
  // Links a watch that is told when there may be a newer view, which comes with the records from the `offset` of the
  // latest call. A local subscription must be current. Returns whether another reader watches the partition.
  bool watch(PartitionWatch& watch, int64_t offset);

 private:
  void on_delivery() override;
  void on_listed() override;
  void drop_pins() override;

  void on_refresh() override;
  void unsubscribe() override;
  void on_changed();

  const Key key_;
  std::atomic<int64_t> wanted_offset_ = INT64_MAX;

  // These belong to the origin.
  PartitionView view_;
  SharedLookup lookup_;
  uint8_t lookup_users_ = 0;  // It counts up to 2.
  PartitionWatches watches_;

  // These belong to the owner. The origin copies the view and takes the lookup while it finishes a delivery.
  bool owes_view_ = false;  // `refresh_` is in the line of the WatchTurns, or is being told.
  PartitionWatch refresh_;
  PartitionView published_;
  SharedLookup published_lookup_;
};

// The fetch subscriptions of one origin shard. It drops their lookups after at most 100 ms, so an idle subscription
// pins no segment. Until then, they also serve readers that were not waiting yet.
class FetchSubscriptions final : public SubscriptionTable<FetchSubscription> {
 public:
  FetchSubscriptions(BrokerShard& here, SharedBudget& budget, const Sharded<const FetchShard>& shards)
      : SubscriptionTable(here, budget), shards_(shards) {}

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
