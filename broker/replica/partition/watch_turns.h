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
  void (*moved)(void* owner) = nullptr;
};
using PartitionWatches = IntrusiveList<PartitionWatch, WatchTag>;

// A standing watch stays linked between requests, at the front of its list. It is unlinked and told inside the change
// and outside the work budget, so that a fetch sees every change that has been acknowledged. `changed` may therefore
// only note the change, and append ordinary watches to `line` for all further work.
struct StandingWatch : PartitionWatch {
  void (*changed)(StandingWatch& watch, PartitionWatches& line) = nullptr;
};

class WatchTurns {
 public:
  explicit WatchTurns(Loop& loop) : loop_(loop) {}
  WatchTurns(const WatchTurns&) = delete;
  WatchTurns& operator=(const WatchTurns&) = delete;

  // Takes all of them.
  void tell(PartitionWatches& watches);
  // Takes one, whether it is linked or not.
  void tell(PartitionWatch& watch);
  // Takes only the standing watches. No ordinary watch is told inside the call.
  void tell_standing(PartitionWatches& watches);

  [[nodiscard]] const Loop& loop() const { return loop_; }

 private:
  void note_standing(PartitionWatches& watches);
  void tell_some();

  Loop& loop_;
  PartitionWatches line_;
  bool telling_ = false;  // tell_some() is on the stack.
  DeferredWork rest_ = DeferredWork::bind<&WatchTurns::tell_some>(this);
};

}  // namespace pelton::broker
