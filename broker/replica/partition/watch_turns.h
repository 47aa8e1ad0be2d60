// WatchTurns: who watches the partitions of a shard is told that they moved, within the work budget. Tens of
// thousands may wait for one record, and each of them is an answer.
//
// Who cannot be told in this turn stands in line and is told in the next ones, in order. A watch is told once and has
// to be linked again for more; one that stands in line looks at its partition when it is told, so that it misses
// nothing that comes meanwhile, nor that the partition is gone.
//
// Owner shard: one for each shard. Lifetime: its PartitionSet's. A watch may be unlinked or destroyed at any time.
#pragma once

#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

struct WatchTag;
struct PartitionWatch : ListHook<WatchTag> {
  void* owner = nullptr;
  void (*moved)(PartitionWatch& watch) = nullptr;
  // An immediate watch is told inside the change and outside the work budget, so that a fetch sees every change that
  // has been acknowledged. `moved` may therefore only note the change, and call WatchTurns::queue() for further work.
  bool immediate = false;
};
using PartitionWatches = IntrusiveList<PartitionWatch, WatchTag>;

inline void add_watch(PartitionWatches& watches, PartitionWatch& watch) {
  watch.immediate ? watches.push_front(watch) : watches.push_back(watch);
}

class WatchTurns {
 public:
  explicit WatchTurns(Loop& loop) : loop_(loop) {}
  WatchTurns(const WatchTurns&) = delete;
  WatchTurns& operator=(const WatchTurns&) = delete;

  // Takes all of them.
  void tell(PartitionWatches& watches);
  // Takes one, whether it is linked or not.
  void tell(PartitionWatch& watch);
  // Takes only the immediate watches. No other watch is told inside the call.
  void tell_immediate(PartitionWatches& watches);
  // Only an immediate watch that is being told may call these. The call that tells it also serves the queue.
  void queue(PartitionWatches& watches);
  void queue(PartitionWatch& watch) { line_.push_back(watch); }

  [[nodiscard]] const Loop& loop() const { return loop_; }

 private:
  void tell_some();

  Loop& loop_;
  PartitionWatches line_;
  bool telling_ = false;  // tell_some() is on the stack.
  DeferredWork rest_ = DeferredWork::bind<&WatchTurns::tell_some>(this);
};

}  // namespace pelton::broker
