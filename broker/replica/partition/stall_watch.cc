#include "broker/replica/partition/stall_watch.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/linux/device_load.h"
#include "storage/dir/log_dir.h"
#include "storage/file/disk_health.h"
#include "storage/file/disk_scheduler.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kStallCheckNs = 1'000'000'000;
// An operation can also wait in the device's queue, behind other processes or the many writes of a shared sync.
constexpr int64_t kPatienceOfBusyDevice = 8;

int64_t finished_end(Partition& partition) {
  const storage::Log& log = partition.log();
  return (partition.config().synced() ? log.durable_end() : log.written_end()).offset;
}

// Returns whether a log that has made no progress for that long does more than wait in a queue that advances.
bool is_stalled(Partition& partition, uint64_t waited_ns, Loop& loop) {
  using enum storage::DiskQueue;
  storage::Patience patience = storage::patience::kReplica;
  if (waited_ns < patience.silent_ns() / 2) return false;  // The device needs two samples before the limit.
  const uint64_t now_ns = loop.now_ns();
  const storage::LogDir& home = *partition.log().home();
  if (loop.io().has_real_time() && posix::is_device_busy(home.scheduler->device(), now_ns)) {
    patience.silent_ms *= kPatienceOfBusyDevice;
    patience.oldest_ms *= kPatienceOfBusyDevice;
  }
  if (waited_ns < patience.silent_ns()) return false;
  // The switch of a move waits for another disk.
  const storage::Log& log = partition.log();
  if (waited_ns >= patience.oldest_ns() && log.holds_writes_back() && !log.truncating()) return true;
  const storage::DiskActivity own = home.health().activity(partition.config().synced() ? kSyncs : kWrites);
  if (own.silence_ns(now_ns) >= patience.silent_ns()) return true;
  const storage::DiskActivity all = home.health().activity(patience);
  return time_between(all.advanced_ns, now_ns) >= patience.silent_ns() ||
         std::min(all.oldest_age_ns(now_ns), waited_ns) >= patience.oldest_ns();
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

void StallWatch::check() {
  ++checks_;
  to_judge_.splice(to_judge_.end(), entries_);
  continue_check();
}

void StallWatch::judge(Entry& entry) {
  Partition& partition = *entry.partition;
  entry.unlink();
  if (!has_unfinished_work(partition)) return;
  entries_.push_back(entry);
  const int64_t end = finished_end(partition);
  if (std::exchange(entry.end, end) != end) entry.advanced_at = checks_;
  if (is_stalled(partition, (checks_ - entry.advanced_at) * kStallCheckNs, here_.shard.loop())) {
    here_.partitions->report_impairment(partition, Impairment::kStalled);
  }
}

void StallWatch::continue_check() {
  if (here_.stopping) return;
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  while (!to_judge_.empty()) {
    if (step.must_yield()) return budget.defer(rest_);
    judge(to_judge_.front());
  }
  if (!entries_.empty()) here_.start_timer(timer_, kStallCheckNs);
}

}  // namespace pelton::broker
