#include "broker/replica/partition/watch_turns.h"

#include <utility>

namespace pelton::broker {

static void note_immediate(PartitionWatches& watches) {
  while (!watches.empty() && watches.front().immediate) {
    PartitionWatch& first = watches.front();
    watches.pop_front();
    first.moved(first);
  }
}

void WatchTurns::queue(PartitionWatches& watches) {
  note_immediate(watches);
  line_.splice(line_.end(), watches);
}

void WatchTurns::tell(PartitionWatches& watches) {
  queue(watches);
  tell_some();
}

void WatchTurns::tell_immediate(PartitionWatches& watches) {
  note_immediate(watches);
  if (!line_.empty()) loop_.budget().defer(rest_);
}

void WatchTurns::tell(PartitionWatch& watch) {
  watch.unlink();
  line_.push_back(watch);
  tell_some();
}

// The first watch is free, so that an append with one waiting consumer does not read the clock. Every change
// thus serves the front of the queue, which keeps it moving when the budget is spent.
void WatchTurns::tell_some() {
  if (line_.empty() || std::exchange(telling_, true)) return;
  WorkStep step(loop_.budget());
  do {
    PartitionWatch& first = line_.front();
    line_.pop_front();
    first.moved(first);
  } while (!line_.empty() && !step.must_yield(WorkBudget::kExpensive));
  telling_ = false;
  if (!line_.empty()) loop_.budget().defer(rest_);
}

}  // namespace pelton::broker
