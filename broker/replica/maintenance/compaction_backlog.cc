#include "broker/replica/maintenance/compaction_backlog.h"

#include <algorithm>
#include <utility>

#include "broker/replica/partition/partition_set.h"
#include "storage/dir/log_dir.h"
#include "storage/log/core/log_compaction.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kMinMeasureIntervalNs = 200'000'000;
// With many logs the interval grows, so that measuring takes a small part of the shard's time.
constexpr uint64_t kMeasureIntervalPerLogNs = 200'000;

}  // namespace

CompactionBacklog::CompactionBacklog(BrokerShard& here, const storage::LogDir& directory)
    : here_(here), directory_(directory), total_(directory.scheduler, storage::DiskWork::kCompaction) {}

void CompactionBacklog::change(uint64_t& part, uint64_t bytes) {
  total_.set(total_.bytes() - std::exchange(part, bytes) + bytes);
}

void CompactionBacklog::measure(ReplicaKey key) {
  measure(logs_.try_emplace(key).first);
  schedule();
}

void CompactionBacklog::measure(Entries::iterator log) {
  auto& [key, entry] = *log;
  Partition* partition = here_.partitions->find(key.topic_id, key.index);
  if (partition == nullptr || partition->log().home() != &directory_ || !partition->config().compact_policy) {
    return forget(key);
  }
  const uint64_t due_bytes = partition->log().compaction().bytes_due(entry.round_end, partition->last_stable().offset);
  entry.excused_bytes = std::min(entry.excused_bytes, due_bytes);
  change(entry.waiting_bytes, due_bytes - entry.excused_bytes);
}

void CompactionBacklog::forget(ReplicaKey key) {
  const auto log = logs_.find(key);
  if (log == logs_.end()) return;
  change(log->second.waiting_bytes, 0);
  if (!log->second.round_end) logs_.erase(log);
}

void CompactionBacklog::excuse(ReplicaKey key) {
  const auto log = logs_.find(key);
  if (log == logs_.end()) return;
  log->second.excused_bytes = UINT64_MAX;
  measure(log);
}

// When a round begins, its bytes move from one part to the other, which is neither new work nor progress.
void CompactionBacklog::note_round(ReplicaKey key, int64_t end_offset, uint64_t bytes_left) {
  Entry& entry = logs_[key];
  if (!std::exchange(entry.round_end, end_offset)) {
    entry.round_bytes = std::min(entry.waiting_bytes, bytes_left);
    entry.waiting_bytes -= entry.round_bytes;
    entry.excused_bytes = 0;
  }
  change(entry.round_bytes, bytes_left);
  schedule();
}

void CompactionBacklog::end_round(ReplicaKey key) {
  Entry& entry = logs_[key];
  change(entry.round_bytes, 0);
  entry.round_end.reset();
  measure(key);
}

void CompactionBacklog::schedule() {
  if (empty() || due_.active() || rest_.pending()) return;
  here_.start_timer(due_, std::max(kMinMeasureIntervalNs, logs_.size() * kMeasureIntervalPerLogNs));
}

void CompactionBacklog::measure_all() {
  if (here_.stopping) return;
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  for (auto log = next_ ? logs_.lower_bound(*next_) : logs_.begin(); log != logs_.end(); measure(log++)) {
    if (!step.must_yield()) continue;
    next_ = log->first;
    return budget.defer(rest_);
  }
  next_.reset();
  schedule();
}

}  // namespace pelton::broker
