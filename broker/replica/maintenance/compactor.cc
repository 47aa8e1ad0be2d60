#include "broker/replica/maintenance/compactor.h"

#include <algorithm>
#include <utility>

#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kPermitPollNs = 20'000'000;
constexpr uint64_t kIdleCleanerCheckNs = 5'000'000'000;

// A round writes one copy at a time: either of one segment, or of several that fit into segment.bytes.
uint64_t largest_copy_bytes(const storage::CompactionPlan& plan) {
  uint64_t largest = 0;
  uint64_t total = 0;
  for (const auto& segment : plan.segments) {
    largest = std::max(largest, segment.size);
    total += segment.size;
  }
  return std::max(largest, std::min<uint64_t>(total, plan.segment_bytes));
}

}  // namespace

Compactor::Compactor(BrokerShard& here, const storage::LogDir& directory, size_t disk, CompactionScheduler& scheduler)
    : here_(here), directory_(directory), disk_(disk), scheduler_(scheduler) {
  here.partitions->add_listener(*this);
}

void Compactor::on_replica_removed(Partition& partition) {
  const auto found = rounds_.find({partition.topic_id(), partition.id().partition});
  if (found != rounds_.end()) found->second.note_replica_removed();
  backlog_.forget({partition.topic_id(), partition.id().partition});
}

void Compactor::start() {
  if (here_.config.log_cleaner_enable) wait(ns_of_ms(here_.config.log_cleaner_backoff_ms));
}

void Compactor::wait(uint64_t ns) { here_.start_timer(due_, std::max<uint64_t>(ns, 1'000'000)); }

void Compactor::on_due() {
  polling_ = false;
  if (here_.stopping) return;
  std::erase_if(rounds_, [](const auto& round) { return round.second.ended(); });
  if (failures_.sync_failed) return release_permit();
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  if (!collect_candidates(step)) return budget.defer(rest_);
  if (permit_ && !poll_permit()) return;
  for (; !candidates_.empty(); candidates_.pop_back()) {
    // A plan that has work opens every segment of its log.
    if (step.must_yield(WorkBudget::kExpensive)) return budget.defer(rest_);
    if (!start_round(candidates_.back())) return;
    if (!rounds_.contains(candidates_.back())) backlog_.excuse(candidates_.back());
    release_permit();
  }
  wait(walks_again_ ? 0 : ns_of_ms(here_.config.log_cleaner_backoff_ms));
}

void Compactor::on_cold_read(void* self) {
  auto& compactor = *static_cast<Compactor*>(self);
  compactor.cold_->operation.end(compactor.here_.shard.loop().now_ns());
  compactor.on_due();
}

// A round that has made no progress would be repeated without end.
void Compactor::on_round_ended(bool advanced) {
  walks_again_ = walks_again_ || (advanced && !backlog_.empty());
  if (walks_again_ && candidates_.empty() && walk_.finished()) wait(0);
  on_permit_released();
}

void Compactor::on_permit_released() {
  if (polling_) wait(0);
  if (!idle_check_.active()) here_.start_timer(idle_check_, kIdleCleanerCheckNs);
}

void Compactor::end_idle_threads() {
  if (here_.stopping) return;
  auto idle = scheduler_.take_idle_threads();
  if (idle.empty()) return;
  auto join = [idle = std::move(idle)](FileSystem& /*files*/) mutable {
    idle.clear();
    return Status();
  };
  here_.storage.files->work().run(directory_.path() + "/", nullptr, std::move(join), nullptr);
}

// Returns false if the walk needs another step.
bool Compactor::collect_candidates(WorkStep& step) {
  if (walk_.finished()) {
    if (!candidates_.empty()) return true;
    const uint64_t now_ns = here_.shard.loop().now_ns();
    std::erase_if(failures_.retries, [&](const auto& retry) { return retry.second.at_ns <= now_ns; });
    walks_again_ = false;
    walk_.start(here_);
    if (walk_.finished()) return true;
  }
  walk_.step(here_, step, 1, [&](Partition& partition) {
    const bool has_work = partition.config().compact_policy || partition.log().compaction().has_unfinished_swap();
    if (has_work && partition.log().home() == &directory_) {
      candidates_.push_back({partition.topic_id(), partition.id().partition});
      backlog_.measure(candidates_.back());
    }
  });
  return walk_.finished();
}

// Starts a round if the log needs one. Returns false if it has to wait for a read or a permit, after which on_due()
// runs. The log is then planned again, because its segments and its configuration may have changed.
bool Compactor::start_round(ReplicaKey key) {
  Partition* partition = here_.partitions->find(key.topic_id, key.index);
  if (partition == nullptr || partition->log().home() != &directory_) return true;
  if (rounds_.contains(key)) return true;
  if (const auto retry = failures_.retries.find(key); retry != failures_.retries.end()) {
    if (!retry->second.truncations || retry->second.truncations == partition->log().truncations()) return true;
    failures_.retries.erase(retry);
  }
  storage::LogPosition limit = partition->last_stable();
  // A damaged batch that has lost its neighbors no longer matches the other copies.
  const std::optional<storage::OffsetRange> damaged = partition->log().findings().damage_from(0);
  if (damaged && partition->is_replicated() && partition->replica()->awaits_repair()) {
    limit.offset = std::min(limit.offset, damaged->begin);
  }
  std::optional<storage::CompactionPlan> plan;
  const bool planned = run_lookup(here_.storage, cold_, this, &Compactor::on_cold_read, [&] {
    plan = partition->log().compaction().plan(here_.shard.loop().wall_ms(), limit);
  });
  if (!planned) {
    partition->log().track(storage::DiskQueue::kCompaction, cold_->operation);
    return false;
  }
  // Finishing a swap frees space, and retention waits for it.
  if (!plan || (directory_.short_of_space() && !plan->unfinished_swap)) return true;
  if (here_.partitions->file_users().is_moving(key)) return true;
  if (!permit_) permit_ = scheduler_.request(disk_, largest_copy_bytes(*plan));
  if (!poll_permit()) return false;
  rounds_.try_emplace(key, here_, *partition, std::move(*plan), scheduler_, *std::exchange(permit_, std::nullopt),
                      failures_, backlog_, [this](bool advanced) { on_round_ended(advanced); });
  return true;
}

bool Compactor::poll_permit() {
  const CompactionLimits limits = compaction_limits(here_.config, here_.shard.count());
  polling_ = !scheduler_.poll(*permit_, limits, here_.shard.loop().now_ns());
  if (polling_) wait(kPermitPollNs);
  return !polling_;
}

void Compactor::release_permit() {
  if (!permit_) return;
  scheduler_.release(*std::exchange(permit_, std::nullopt));
  on_permit_released();
}

}  // namespace pelton::broker
