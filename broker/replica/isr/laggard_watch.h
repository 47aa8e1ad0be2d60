// LaggardWatch finds the followers that alone hold back a commit for pelton.follower.stall.ms, in the partitions that
// one shard leads. It applies broker/replica/rules/follower_stall.h (docs/design/slow-followers.md).
//
// It visits only partitions with uncommitted records or with a returning follower. Without any, it runs no timer.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "broker/replica/partition/laggard_entry.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

struct BrokerShard;
class IsrState;

// Finds out whether a broker's replica counts as a copy. `done` runs at most once, and never inside the call.
using IntactQuery =
    std::move_only_function<void(int32_t broker, Partition& partition, std::function<void(bool intact)> done)>;

class LaggardWatch {
 public:
  // `submit` sends the partition's proposal to the controller.
  LaggardWatch(BrokerShard& here, IntactQuery query, std::function<void(const Partition&)> submit);

  // Returns the setting, which is 0 if the rule is off.
  [[nodiscard]] uint64_t limit_ns() const;
  // Call it when a follower of this led partition may have begun to hold it back.
  void watch(Partition& partition);
  void on_limit_changed();
  void stop();

 private:
  void plan_next_check();
  void schedule();
  void begin_check();
  void continue_check();
  void await_other_shards();
  void check(LaggardEntry& entry);
  [[nodiscard]] StallFacts facts_of(const LaggardEntry& entry, const IsrState& state) const;
  void query_copies(LaggardEntry& entry, const IsrState& state);
  void remove(LaggardEntry& entry, IsrState& state);

  BrokerShard& here_;
  IntactQuery query_;  // It is empty after stop().
  std::function<void(const Partition&)> submit_;
  IntrusiveList<LaggardEntry, LaggardEntry> entries_;
  IntrusiveList<LaggardEntry, LaggardEntry> unchecked_;
  // These brokers were late in some partition, at the previous check and at the present one.
  std::vector<int32_t> late_before_;
  std::vector<int32_t> late_;
  bool suspects_ = false;  // The present check has found a wait that is longer than usual.
  bool awaits_shards_ = false;
  uint64_t next_check_ns_ = 0;
  Timer timer_ = Timer::bind<&LaggardWatch::begin_check>(this);
  DeferredWork rest_ = DeferredWork::bind<&LaggardWatch::continue_check>(this);
};

}  // namespace pelton::broker
