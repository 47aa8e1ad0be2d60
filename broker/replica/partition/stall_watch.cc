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
  if (!timer_.active()) here_.start_timer(timer_, kStallCheckNs);
}

void StallWatch::check() {
  if (here_.stopping) return;
  ++checks_;
  const auto disk_advanced_at = [this](Partition& partition) -> uint64_t& {
    return advanced_at_[{partition.log().home(), partition.config().synced()}];
  };
  entries_.remove_if([&](const Entry& entry) {
    if (has_unfinished_work(*entry.partition)) return false;
    if (!entry.partition->retired() && !entry.partition->log().failed()) disk_advanced_at(*entry.partition) = checks_;
    return true;
  });
  for (Entry& entry : entries_) {
    const int64_t end = finished_end(*entry.partition);
    if (std::exchange(entry.end, end) != end) entry.advanced_at = disk_advanced_at(*entry.partition) = checks_;
  }
  for (const Entry& entry : entries_) {
    const bool disk_advances = checks_ - disk_advanced_at(*entry.partition) < kChecksUntilStalled;
    if (checks_ - entry.advanced_at >= (disk_advances ? kChecksUntilStalledInQueue : kChecksUntilStalled)) {
      here_.partitions->report_impairment(*entry.partition, Impairment::kStalled);
    }
  }
  if (!entries_.empty()) here_.start_timer(timer_, kStallCheckNs);
}

}  // namespace pelton::broker
