#include "broker/replica/partition/watch_turns.h"

#include "broker/replica/partition/standing_watch.h"

namespace pelton::broker {

void WatchTurns::tell(PartitionWatches& watches) {
  while (!watches.empty()) {
    PartitionWatch& first = watches.front();
    ChangedPartitions* changed = changed_list_of(first);
    if (changed == nullptr) break;
    watches.pop_front();
    changed->watches.push_back(first);
    line_.splice(line_.end(), changed->waiters);
  }
  line_.splice(line_.end(), watches);
  tell_some();
}

void WatchTurns::tell(PartitionWatch& watch) {
  watch.unlink();
  line_.push_back(watch);
  tell_some();
}

void WatchTurns::tell_some() {
  if (uint64_t turn = loop_.counters().turns; turn != turn_) {
    turn_ = turn;
    left_ = kInATurn;
  }
  while (left_ > 0 && !line_.empty()) {
    --left_;
    PartitionWatch& first = line_.front();
    line_.pop_front();
    first.moved(first.owner);
  }
  if (!line_.empty() && !next_turn_.pending()) loop_.post(next_turn_);
}

}  // namespace pelton::broker
