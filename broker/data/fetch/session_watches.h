// Lets a fetch in a large session visit only the partitions that can appear in its response.
//
// Each partition of the session is active or idle. A fetch has a slot for every active partition. A partition becomes
// idle when a read finds no error and no unread data, and the client has received the offsets that the read found. That
// read links a standing watch on the owning shard (shard_watches.h). An idle partition becomes active again when a
// request names it, when its watch reports a change, or when its topic is deleted or no longer authorized.
//
// The object belongs to its session's shard. Only one fetch uses it at a time, from begin_fetch() to end_fetch(). While
// that fetch runs, the owning shards read the members and the session's partitions, so neither may change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/shard_watches.h"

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
  explicit SessionWatches(std::list<SessionPartition>& partitions);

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

  // Returns the number of active partitions. For each of them, the caller takes a slot from add_slot(), looks it up in
  // the catalog and passes it to assign_watch(). The session must not change meanwhile.
  size_t begin_fetch(Request& request, const Reader& reader);
  FetchSlot& add_slot();
  void assign_watch(const FetchSlot& slot);
  // Returns the slots of the running fetch in session order.
  std::span<FetchSlot*> slots() { return slots_; }
  std::span<const std::shared_ptr<ShardWatches>> shards() const { return shards_; }
  ShardWatches& watches_on(ShardId shard);
  // Adds the slots that the owning shards have created to slots(), and returns slots(). Every part of the fetch must
  // have reported.
  std::span<FetchSlot*> collect_changed();
  // Moves those slots into the request, where they pin their segments until the response has been sent.
  void move_changed_into(Request& request);
  // Adds slots for the idle partitions that the client may have lost access to during the wait. Returns slots().
  std::span<FetchSlot*> add_unauthorized(Request& request);
  // Decides which partitions stay active. The session must already contain the offsets that the response reports.
  void end_fetch();

 private:
  void activate(uint32_t index);
  void activate_all();
  void activate_unauthorized(const Request& request);

  SessionMembers members_;
  std::vector<uint32_t> unused_;  // Indexes of members without a partition.
  std::vector<uint32_t> active_;  // Indexes of active members that have no slot yet. It may contain unused members.
  std::vector<std::shared_ptr<ShardWatches>> shards_;
  std::vector<FetchSlot*> slots_;
  std::span<FetchSlot> request_slots_;  // add_slot() creates these slots.
  uint64_t next_order_ = 0;
  bool in_use_ = false;
  // The idle partitions were last checked for this reader, connection and catalog.
  Reader reader_;
  uint64_t connection_id_ = 0;
  int64_t catalog_offset_ = -1;
  std::list<SessionPartition> kept_;
};

}  // namespace pelton::broker
