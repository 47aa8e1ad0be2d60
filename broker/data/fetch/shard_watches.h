// The standing watches of one fetch session on one shard. See session_watches.h for the whole mechanism.
//
// The list hooks of the watches belong to the shard that owns the partitions, at all times. Everything else belongs to
// the session's shard, which lends it to the owning shard together with the FetchPart of a fetch.
//
// Only the owning shard may unlink a watch, so its WatchRegistry holds the last reference to the object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <forward_list>
#include <memory>
#include <vector>

#include "broker/data/fetch/delayed_fetch.h"
#include "broker/replica/partition/standing_watch.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

struct SessionPartition;

inline constexpr uint32_t kNoMember = UINT32_MAX;

struct SessionWatch : StandingWatch {
  using StandingWatch::StandingWatch;

  Uuid topic_id;
  storage::LogPosition start;   // The position of the fetch offset when the partition was last read.
  uint32_t member = kNoMember;  // The index of its SessionMember, or kNoMember while the watch is unused.
};

// The state that a watched session keeps for each of its partitions.
struct SessionMember {
  SessionPartition* partition = nullptr;  // It is null while the entry is unused.
  SessionWatch* watch = nullptr;          // It is null until a fetch has found the partition in the catalog.
  uint64_t order = 0;                     // Partitions are read in ascending order of this number.
  ShardId shard = kNoShard;               // The shard of `watch`.
  bool active = false;                    // The running fetch, or else the next one, has a slot for the partition.
};
using SessionMembers = std::vector<SessionMember>;

// Copies the request parameters and the offsets that were last sent. The slot's topic refers to the partition's.
void copy_to_slot(const SessionPartition& partition, FetchSlot& slot);
// Fills the slot of a member that has a watch, without a catalog lookup.
void copy_to_slot(const SessionMember& member, FetchSlot& slot);
void sort_in_session_order(std::vector<FetchSlot*>& slots, const SessionMembers& members);

class ShardWatches : public std::enable_shared_from_this<ShardWatches> {
 public:
  ShardWatches(ShardId shard, SessionMembers& members) : shard_(shard), members_(members) {}

  ShardId shard() const { return shard_; }
  // Returns how many of the session's partitions on this shard have no slot.
  size_t idle() const { return idle_; }

  // The following functions are called on the owning shard, by the part of a fetch.

  // Links the standing watch of a slot that has just been read and has no unread data.
  void arm(Loop& loop, FetchSessions& sessions, const FetchSlot& slot, Partition& partition, ReadsTo reads_to);
  // Creates the slot for one idle partition that has changed. Returns null if there is none.
  FetchSlot* next_changed();
  // Links waiter(), which is then notified once, when an idle partition changes.
  void wait() { changed_.waiters.push_back(waiter_); }
  PartitionWatch& waiter() { return waiter_; }
  // Returns the slots of the list that starts at `first`, in session order. The result is valid until the next call.
  const std::vector<FetchSlot*>& sorted(FetchSlot* first);

 private:
  friend class SessionWatches;

  SessionWatch& allocate(uint32_t member);
  void release(SessionWatch& watch);

  ShardId shard_;
  SessionMembers& members_;  // It is valid only while the session's watches exist, and is used only by their fetches.
  bool registered_ = false;
  size_t idle_ = 0;
  ChangedPartitions changed_;
  PartitionWatch waiter_;
  // An unused watch may still be linked on the owning shard, so it is reused instead of being destroyed.
  std::deque<SessionWatch> watches_;
  std::vector<SessionWatch*> unused_;
  std::forward_list<FetchSlot> changed_slots_;  // The slots that next_changed() has created for the running fetch.
  std::vector<FetchSlot*> sorted_;
};

// Keeps the ShardWatches that are linked to the partitions of one shard, and destroys those whose session has released
// them. A session can therefore end on any shard, and during shutdown, without sending a message.
class WatchRegistry {
 public:
  void add(Loop& loop, std::shared_ptr<ShardWatches> watches);
  size_t size() const { return watches_.size(); }
  void destroy_released();

 private:
  void on_timer();

  Loop* loop_ = nullptr;
  std::vector<std::shared_ptr<ShardWatches>> watches_;
  Timer timer_ = Timer::bind<&WatchRegistry::on_timer>(this);  // It runs only while there are watches.
};

}  // namespace pelton::broker
