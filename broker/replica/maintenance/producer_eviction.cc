#include "broker/replica/maintenance/producer_eviction.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "broker/replica/partition/partition_walk.h"
#include "reactor/base/duration.h"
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
    constexpr size_t kMaxLogsPerStep = 64;
    constexpr size_t kMaxEvictionsPerStep = 1024;
    if (there.stopping) return true;
    if (pending_.empty()) {
      if (walk_.finished()) walk_.start(there);
      walk_.step(there, kMaxLogsPerStep,
                 [&](Partition& partition) { pending_.emplace_back(partition.topic_id(), partition.id().partition); });
    }
    for (size_t quota = kMaxEvictionsPerStep; !pending_.empty(); pending_.pop_back()) {
      Partition* partition = there.partitions->find(pending_.back().first, pending_.back().second);
      if (partition == nullptr) continue;
      const int64_t oldest_ms = partition->log().evict_producers(cutoff_ms_, quota);
      if (quota == 0) return false;
      oldest_write_ms_ = std::min(oldest_write_ms_, oldest_ms);
    }
    return walk_.finished();
  }

 private:
  int64_t cutoff_ms_;
  int64_t oldest_write_ms_ = INT64_MAX;
  PartitionWalk walk_;
  std::vector<std::pair<Uuid, int32_t>> pending_;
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
    cutoff_ms_ = INT64_MIN;
    return here_.start_timer(timer_, kPauseNs);
  }
  // Idle times within 1/4 of the longest count as equal, which keeps the number of passes logarithmic.
  cutoff_ms_ = oldest_write_ms + (now_ms - oldest_write_ms) / 4;
  here_.start_timer(timer_, 0);
}

}  // namespace pelton::broker
