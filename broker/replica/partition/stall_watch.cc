#include "broker/replica/partition/stall_watch.h"

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kStallCheckNs = 1'000'000'000;
constexpr uint64_t kChecksUntilStalled = 6;
constexpr uint64_t kChecksUntilStalledInQueue = 30;

int64_t finished_end(Partition& partition) {
  const storage::Log& log = partition.log();
  return (partition.config().synced() ? log.durable_end() : log.written_end()).offset;
}

}  // namespace

bool StallWatch::has_unfinished_work(Partition& partition) {
  if (partition.retired() || partition.log().failed()) return false;
  return partition.log().truncating() || finished_end(partition) < partition.log().next_offset();
}

void StallWatch::add(Entry& entry, Partition& partition) {
  entry.partition = &partition;
  entry.end = finished_end(partition);
  entry.advanced_at = checks_;
  entries_.push_back(entry);
  if (!timer_.active() && !rest_.pending()) here_.start_timer(timer_, kStallCheckNs);
}

uint64_t& StallWatch::disk_advanced_at(Partition& partition) {
  return advanced_at_[{partition.log().home(), partition.config().synced()}];
}

void StallWatch::check() {
  ++checks_;
  to_measure_.splice(to_measure_.end(), entries_);
  continue_check();
}

void StallWatch::note_progress(Entry& entry) {
  Partition& partition = *entry.partition;
  entry.unlink();
  if (!has_unfinished_work(partition)) {
    if (!partition.retired() && !partition.log().failed()) disk_advanced_at(partition) = checks_;
    return;
  }
  const int64_t end = finished_end(partition);
  if (std::exchange(entry.end, end) != end) entry.advanced_at = disk_advanced_at(partition) = checks_;
  to_judge_.push_back(entry);
}

void StallWatch::continue_check() {
  if (here_.stopping) return;
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  while (!to_measure_.empty()) {
    if (step.must_yield()) return budget.defer(rest_);
    note_progress(to_measure_.front());
  }
  while (!to_judge_.empty()) {
    if (step.must_yield()) return budget.defer(rest_);
    Entry& entry = to_judge_.front();
    to_judge_.pop_front();
    entries_.push_back(entry);
    if (!has_unfinished_work(*entry.partition)) continue;
    const bool disk_advances = checks_ - disk_advanced_at(*entry.partition) < kChecksUntilStalled;
    if (checks_ - entry.advanced_at >= (disk_advances ? kChecksUntilStalledInQueue : kChecksUntilStalled)) {
      here_.partitions->report_impairment(*entry.partition, Impairment::kStalled);
    }
  }
  if (!entries_.empty()) here_.start_timer(timer_, kStallCheckNs);
}

}  // namespace pelton::broker
