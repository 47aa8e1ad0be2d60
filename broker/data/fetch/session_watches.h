// Lets a fetch in a large session visit only the partitions that can appear in its response.
//
// Each partition of the session is active or idle. A fetch has a slot for every active partition. A partition becomes
// idle when the view of its subscription shows nothing that the client lacks. The session then keeps the subscription,
// with an immediate watch. An idle partition becomes active again when a request names it, when its watch reports a
// change, or when its topic is deleted or no longer authorized.
//
// Another isolation level, replica id or broker epoch makes all partitions active. A session that is unused for 30 to
// 60 s or migrates loses its watches, and builds them again. While a client's fetches overlap, the waiting fetch keeps
// the watches and the session continues without them.
//
// The object stays on its session's shard. One fetch at a time shares it with the session, from begin_fetch() until it
// has returned all slots. The session's partitions must not change meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <span>
#include <vector>

#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/fetch_slot.h"
#include "broker/replica/partition/watch_turns.h"

namespace pelton::broker {

// The state of one partition of the session. Unless the partition has a slot, this is on exactly one list.
struct WatchedPartition : PartitionWatch {
  SessionPartition* partition = nullptr;
  uint64_t order = 0;                               // Partitions are read in ascending order of this number.
  SubscriptionRef<FetchSubscription> subscription;  // It is set while the partition is idle.
  storage::LogPosition start;                       // It is the position of an idle partition's fetch offset.
};

class SessionWatches {
 public:
  // The parameters of a fetch that apply to all its partitions and decide what a read returns.
  struct Reader {
    ReadsTo reads_to = ReadsTo::kHighWatermark;
    int32_t replica = -1;
    bool may_replicate = false;
    int64_t replica_epoch = -1;
    friend bool operator==(const Reader&, const Reader&) = default;
  };

  // All partitions start active.
  SessionWatches(std::list<SessionPartition>& partitions, FetchSubscriptions& subscriptions);
  ~SessionWatches() { subscriptions_.discharge(bytes_); }

  // Returns the memory that watches need for a session of this size.
  static size_t bytes_for(size_t partitions, size_t shards);
  // The session has given up these watches, but their fetch keeps this much of it alive, which may be `partitions`.
  void keep(size_t bytes, std::list<SessionPartition> partitions);

  // Returns whether the budget has room for another partition.
  bool can_add() const;
  // The session reports its changes through these functions.
  void add(SessionPartition& partition);
  void forget(WatchedPartition& member);
  void activate(WatchedPartition& member);
  void move_to_end(WatchedPartition& member) { member.order = next_order_++; }

  // Returns the number of active partitions. For each of them, the caller takes a slot from add_slot() and finds it in
  // the catalog. The session must not change meanwhile.
  size_t begin_fetch(Request& request, const Reader& reader);
  FetchSlot& add_slot();
  // Returns the slots of the running fetch. sort_slots() puts them in session order.
  std::span<FetchSlot*> slots() { return slots_; }
  void sort_slots();
  // Returns how many partitions have no slot.
  size_t idle() const { return idle_; }
  // Returns nothing if there are none, and kNoShard if several shards own them.
  std::optional<ShardId> only_idle_shard() const;
  // Adds the slot of one idle partition that has changed, and returns it. Returns null if there is none.
  FetchSlot* add_changed(Request& request);
  // Links a watch that is told once, when an idle partition changes. add_changed() must have returned null.
  void wait(PartitionWatch& waiter) { waiters_.push_back(waiter); }
  // Adds slots for the idle partitions that the client may have lost access to during the wait. Returns slots().
  std::span<FetchSlot*> add_unauthorized(Request& request);
  // Decides whether the partition stays active. The session must already contain the offsets that the response reports.
  void return_slot(FetchSlot& slot, const FetchLimits& limits);

 private:
  static void on_changed(PartitionWatch& told);
  void charge(size_t bytes);
  SubscriptionRef<FetchSubscription> end_idle(WatchedPartition& member);
  FetchSlot& add_idle_slot(Request& request, WatchedPartition& member);
  bool watch_if_idle(FetchSlot& slot, const FetchLimits& limits);
  template <class Visit>
  void for_each_unauthorized(const Request& request, Visit visit);

  FetchSubscriptions& subscriptions_;
  size_t bytes_ = 0;
  std::deque<WatchedPartition> members_;
  PartitionWatches unused_;   // These members have no partition.
  PartitionWatches active_;   // These get their slots from add_slot().
  PartitionWatches changed_;  // These are idle until add_changed() finds them.
  PartitionWatches waiters_;
  size_t idle_ = 0;
  std::vector<uint32_t> idle_by_shard_;
  std::vector<FetchSlot*> slots_;
  std::span<FetchSlot> request_slots_;  // add_slot() creates these slots.
  uint64_t next_order_ = 0;
  // The idle partitions were last checked for this reader, connection and catalog.
  Reader reader_;
  uint64_t connection_id_ = 0;
  int64_t catalog_offset_ = -1;
  std::list<SessionPartition> kept_;
};

}  // namespace pelton::broker
