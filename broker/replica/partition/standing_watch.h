// A standing watch stays linked to its partition between requests. When the partition changes, the watch moves to a
// list of changed partitions instead of running a callback. Further changes cost nothing until it is linked again.
//
// WatchTurns moves standing watches at once, outside the work budget, so that a fetch sees every change that
// has been acknowledged. Only the waiter is woken within that budget.
//
// These objects are used only on the shard that owns the partitions.
#pragma once

#include "broker/replica/partition/watch_turns.h"

namespace pelton::broker {

struct ChangedPartitions {
  PartitionWatches watches;
  // An ordinary watch in this list is notified when a standing watch is added to `watches`.
  PartitionWatches waiters;
};

// A standing watch is a PartitionWatch without a callback, whose owner is its ChangedPartitions.
struct StandingWatch : PartitionWatch {
  explicit StandingWatch(ChangedPartitions& changed) { owner = &changed; }
};

// Returns the list that a standing watch moves to, or null for an ordinary watch.
inline ChangedPartitions* changed_list_of(const PartitionWatch& watch) {
  return watch.moved == nullptr ? static_cast<ChangedPartitions*>(watch.owner) : nullptr;
}

}  // namespace pelton::broker
