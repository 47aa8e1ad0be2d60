// StallWatch finds the replicas of one shard whose writes, syncs or truncations have stopped returning.
//
// A log that only waits in a long queue is not stalled, so the health of its disk decides (storage/file/disk_health.h).
// Only replicas with unfinished work are visited.
#pragma once

#include <cstdint>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

struct BrokerShard;
class Partition;

class StallWatch {
 public:
  struct Entry : ListHook<StallWatch> {
    Partition* partition = nullptr;
    int64_t end = 0;
    uint64_t advanced_at = 0;  // This is the number of the last check that saw `end` change.
  };

  explicit StallWatch(BrokerShard& here) : here_(here) {}

  // Watches the partition until it has no unfinished work.
  void watch(Entry& entry, Partition& partition) {
    if (!entry.is_linked()) add(entry, partition);
  }
  static bool has_unfinished_work(Partition& partition);

 private:
  void add(Entry& entry, Partition& partition);
  void check();
  void continue_check();
  void judge(Entry& entry);

  BrokerShard& here_;
  IntrusiveList<Entry, StallWatch> entries_;
  IntrusiveList<Entry, StallWatch> to_judge_;
  // Checks are counted instead of timed, so that a pause of the whole process does not look like a stall.
  uint64_t checks_ = 0;
  Timer timer_ = Timer::bind<&StallWatch::check>(this);
  DeferredWork rest_ = DeferredWork::bind<&StallWatch::continue_check>(this);
};

}  // namespace pelton::broker
