#include "broker/replica/maintenance/producer_eviction.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>

#include "broker/replica/partition/partition_walk.h"
#include "reactor/base/duration.h"
#include "storage/log/core/active_producers.h"
#include "storage/producer/producer_budget.h"

namespace pelton::broker {
namespace {

// The state of one pass, which travels from shard to shard.
class EvictionPass {
 public:
  explicit EvictionPass(int64_t cutoff_ms) : cutoff_ms_(cutoff_ms) {}

  [[nodiscard]] int64_t oldest_write_ms() const { return oldest_write_ms_; }

  // Returns whether the pass has finished with the shard.
  bool step(BrokerShard& there) {
    if (there.stopping) return true;
    if (walk_.finished()) walk_.start(there);
    WorkStep work(there.shard.loop().budget());
    Partition* partition = unfinished_ ? there.partitions->find(unfinished_->topic_id, unfinished_->index) : nullptr;
    unfinished_.reset();
    if (partition == nullptr) partition = walk_.next(there, work, 1);
    for (; partition != nullptr; partition = walk_.next(there, work, 1)) {
      if (evict(partition->log(), work)) continue;
      unfinished_ = ReplicaKey{partition->topic_id(), partition->id().partition};
      return false;
    }
    return walk_.finished();
  }

 private:
  // Returns whether it has finished with the log. One eviction costs one unit.
  bool evict(storage::Log& log, WorkStep& work) {
    do {
      size_t quota = WorkBudget::kExpensive;
      const int64_t oldest_ms = log.producers().evict(cutoff_ms_, quota);
      if (quota == 0) continue;
      work.add_cost(WorkBudget::kExpensive - quota);
      oldest_write_ms_ = std::min(oldest_write_ms_, oldest_ms);
      return true;
    } while (!work.must_yield(WorkBudget::kExpensive));
    return false;
  }

  int64_t cutoff_ms_;
  int64_t oldest_write_ms_ = INT64_MAX;
  PartitionWalk walk_;
  std::optional<ReplicaKey> unfinished_;  // The pass continues in this log.
};

}  // namespace

void ProducerEviction::start() {
  here_.storage.on_producers_added = [this] { check_budget(); };
  check_budget();
}

void ProducerEviction::check_budget() {
  if (here_.stopping || !here_.storage.producer_budget->begin_eviction()) return;
  cutoff_ms_ = INT64_MIN;
  here_.start_timer(timer_, 0);
}

void ProducerEviction::begin_pass() {
  if (here_.stopping) return;
  auto pass = std::make_shared<EvictionPass>(cutoff_ms_);
  here_.calls.visit_each([pass](BrokerShard& there) { return pass->step(there); },
                         [this, pass] { end_pass(pass->oldest_write_ms()); });
}

void ProducerEviction::end_pass(int64_t oldest_write_ms) {
  constexpr uint64_t kPauseNs = ns_of_ms(5'000);
  if (here_.stopping) return;
  storage::ProducerBudget& budget = *here_.storage.producer_budget;
  if (!budget.above_eviction_target()) {
    budget.end_eviction();
    return check_budget();
  }
  const auto now_ms = static_cast<int64_t>(here_.shard.loop().now_ns() / ns_of_ms(1));
  const int64_t idle_by_ms = now_ms - storage::ProducerBudget::kRetryWindowMs;
  // Under a steady load, a few producers become idle during every pass. They do not justify another one at once.
  if (oldest_write_ms > idle_by_ms || cutoff_ms_ >= idle_by_ms) {
    budget.set_eviction_paused(true);
    budget.end_eviction();
    return here_.start_timer(pause_, kPauseNs);
  }
  // Idle times within 1/4 of the longest count as equal, which keeps the number of passes logarithmic.
  cutoff_ms_ = oldest_write_ms + (now_ms - oldest_write_ms) / 4;
  here_.start_timer(timer_, 0);
}

void ProducerEviction::end_pause() {
  here_.storage.producer_budget->set_eviction_paused(false);
  check_budget();
}

}  // namespace pelton::broker
