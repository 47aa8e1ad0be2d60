// A shard's event loop and the worker pool, as the environment of its coordinators. Only that shard uses it.
#pragma once

#include <functional>
#include <list>

#include "broker/coordinator/runtime/state_machine.h"

namespace pelton::broker {
struct BrokerShard;
}

namespace pelton::broker::coordinator {

class ShardEnvironment final : public Environment {
 public:
  explicit ShardEnvironment(BrokerShard& here);
  // The worker pool is destroyed first, so no job is running.
  ~ShardEnvironment();
  ShardEnvironment(const ShardEnvironment&) = delete;
  ShardEnvironment& operator=(const ShardEnvironment&) = delete;

  TimerWheel& timers() override;
  WorkBudget& budget() override;
  uint64_t now_ns() override;
  int64_t wall_ms() override;
  uint64_t random() override;
  bool offload(std::move_only_function<void()> work, std::move_only_function<void()> done) override;
  void dispose(SteppedWork work) override;

 private:
  struct Job;

  void dispose_some();

  BrokerShard& here_;
  std::list<Job> jobs_;
  // Freeing a state is faster than loading it, and both share the budget, so this queue stays short.
  std::list<SteppedWork> disposals_;
  DeferredWork disposing_ = DeferredWork::bind<&ShardEnvironment::dispose_some>(this);
};

}  // namespace pelton::broker::coordinator
