#include "broker/coordinator/runtime/shard_environment.h"

#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "reactor/core/loop.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker::coordinator {

struct ShardEnvironment::Job {
  void run(HelperContext& /*context*/) { work(); }
  void finish(Shard& /*shard*/) {
    auto callback = std::move(done);
    // The closure of the work may own what the callback reads.
    auto finished = std::move(work);
    jobs->erase(position);
    callback();
  }

  std::list<Job>* jobs = nullptr;
  std::list<Job>::iterator position;
  std::move_only_function<void()> work;
  std::move_only_function<void()> done;
  HelperJob job = HelperJob::bind<&Job::run, &Job::finish>(this);
};

ShardEnvironment::ShardEnvironment(BrokerShard& here) : here_(here) {}

ShardEnvironment::~ShardEnvironment() = default;

TimerWheel& ShardEnvironment::timers() { return here_.shard.loop().timers(); }

WorkBudget& ShardEnvironment::budget() { return here_.shard.loop().budget(); }

uint64_t ShardEnvironment::now_ns() { return here_.shard.loop().now_ns(); }

int64_t ShardEnvironment::wall_ms() { return here_.shard.loop().wall_ms(); }

uint64_t ShardEnvironment::random() { return here_.shard.loop().io().random(); }

bool ShardEnvironment::offload(std::move_only_function<void()> work, std::move_only_function<void()> done) {
  if (here_.stopping || here_.helpers == nullptr) return false;
  Job& job = jobs_.emplace_front();
  job.jobs = &jobs_;
  job.position = jobs_.begin();
  job.work = std::move(work);
  job.done = std::move(done);
  if (here_.helpers->submit(here_.shard, job.job, HelperTurn{})) return true;
  jobs_.pop_front();
  return false;
}

void ShardEnvironment::dispose(SteppedWork work) {
  disposals_.push_back(std::move(work));
  budget().defer(disposing_);
}

void ShardEnvironment::dispose_some() {
  WorkStep step(budget());
  for (; !disposals_.empty(); disposals_.pop_front()) {
    if (!disposals_.front()(step)) return budget().defer(disposing_);
  }
}

}  // namespace pelton::broker::coordinator
