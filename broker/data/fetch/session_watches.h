// Lets a fetch in a large session visit only the partitions that can appear in its response.
//
// Each partition of the session is active or idle. A fetch has a slot for every active partition. A partition becomes
// idle when a read finds no error and no unread data, and the client has received the offsets that the read found. It
// then has a standing watch on the partition, or on its subscription if another shard owns it. An idle partition
// becomes active again when a request names it, when its watch reports a change, or when its topic is deleted or no
// longer authorized.
//
// The first change only moves a watch to a list, and later appends cost nothing until the partition is read again. A
// fetch does not look at the versions of the idle partitions' subscriptions, so the owner also pushes a changed one
// onto a lock-free stack of the origin, which the fetch empties first.
//
// Another isolation level, replica id or broker epoch makes all partitions active. A session that is unused for 30 to
// 60 s or migrates loses its watches, and builds them again. While a client's fetches overlap, the waiting fetch keeps
// the watches and the session continues without them.
//
// The object belongs to its session's shard, and ends when the session leaves that shard. Only one fetch uses it at a
// time, from begin_fetch() to end_fetch(). The session's partitions must not change meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/fetch_slot.h"
#include "broker/replica/partition/partition.h"

namespace pelton::broker {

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
  SessionWatches(std::list<SessionPartition>& partitions, size_t shards);

  // Returns the memory that watches need for a session of this size.
  static size_t bytes_for(size_t partitions, size_t shards);
  size_t bytes() const;
  bool in_use() const { return in_use_; }
  // Takes over the session's partitions, so that the running fetch can read them while the session changes a copy.
  void keep(std::list<SessionPartition> partitions) { kept_ = std::move(partitions); }

  // The session reports its changes through these functions.
  void add(SessionPartition& partition);
  void forget(const SessionPartition& partition);
  void activate(const SessionPartition& partition) { activate(partition.member); }
  void move_to_end(const SessionPartition& partition) { members_[partition.member].order = next_order_++; }

  // Returns the number of active partitions. For each of them, the caller takes a slot from add_slot() and finds it in
  // the catalog. The session must not change meanwhile.
  size_t begin_fetch(Request& request, const Reader& reader);
  FetchSlot& add_slot();
  // Returns the slots of the running fetch. They are in session order, except for those added since sort_slots().
  std::span<FetchSlot*> slots() { return slots_; }
  void sort_slots();
  // Returns how many partitions have no slot.
  size_t idle() const { return idle_; }
  // Returns nothing if there are none, and kNoShard if several shards own them.
  std::optional<ShardId> only_idle_shard() const;
  // These link the standing watch of a slot whose read has found nothing to do. The second uses its subscription.
  void arm(FetchSlot& slot, Partition& partition);
  void arm(FetchSlot& slot);
  // Adds the slot of one idle partition that has changed, and returns it. Returns null if there is none.
  FetchSlot* add_changed(Request& request);
  // Links a watch that is told once, when an idle partition changes. add_changed() must have returned null.
  void wait(PartitionWatch& waiter) { waiters_.push_back(waiter); }
  // Adds slots for the idle partitions that the client may have lost access to during the wait. Returns slots().
  std::span<FetchSlot*> add_unauthorized(Request& request);
  // Decides which partitions stay active. The session must already contain the offsets that the response reports.
  void end_fetch();

 private:
  // The state of one partition of the session.
  struct Member : StandingWatch {
    SessionPartition* partition = nullptr;  // It is null while the entry is unused.
    uint64_t order = 0;                     // Partitions are read in ascending order of this number.
    // These three and `shard` are set while the partition is idle.
    SubscriptionRef<FetchSubscription> subscription;
    Uuid topic_id;
    storage::LogPosition start;  // The position of the fetch offset.
    ShardId shard = kNoShard;
    bool active = false;  // The running fetch, or else the next one, has a slot for the partition.
  };

  static void on_changed(StandingWatch& watch, PartitionWatches& line);
  bool make_active(Member& member);
  FetchSlot& add_idle_slot(Request& request, Member& member);
  void activate(uint32_t index);
  void activate_all();
  template <class Visit>
  void for_each_unauthorized(const Request& request, Visit visit);

  std::deque<Member> members_;
  PartitionWatches changed_;
  PartitionWatches waiters_;
  size_t idle_ = 0;
  std::vector<uint32_t> idle_by_shard_;
  std::vector<uint32_t> unused_;  // Indexes of members without a partition.
  std::vector<uint32_t> active_;  // Indexes of active members that have no slot yet. It may contain unused members.
  std::vector<FetchSlot*> slots_;
  std::span<FetchSlot> request_slots_;  // add_slot() creates these slots.
  uint64_t next_order_ = 0;
  bool in_use_ = false;
  bool sorted_ = true;
  // The idle partitions were last checked for this reader, connection and catalog.
  Reader reader_;
  uint64_t connection_id_ = 0;
  int64_t catalog_offset_ = -1;
  std::list<SessionPartition> kept_;
};

}  // namespace pelton::broker
