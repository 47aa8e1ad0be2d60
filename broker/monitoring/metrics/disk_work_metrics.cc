#include "broker/monitoring/metrics/disk_work_metrics.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "storage/file/disk_scheduler.h"

namespace pelton::broker {

void write_disk_work_metrics(MetricText& out, std::span<const ShardSample* const> shards) {
  const auto found = std::ranges::find_if(shards, [](const ShardSample* shard) { return shard->process.has_value(); });
  if (found == shards.end()) return;
  const std::vector<DiskWorkSample>& disks = (*found)->process->disks;
  const auto for_each_kind = [&](auto value) {
    for (const DiskWorkSample& disk : disks) {
      for (size_t kind = 0; kind < disk.work.size(); ++kind) {
        out.sample({{"directory", disk.directory}, {"work", storage::kDiskWorkNames[kind]}}, value(disk.work[kind]));
      }
    }
  };
  out.gauge("pelton_disk_paced", "1 while background work on the disk is paced because clients wait for syncs.");
  for (const DiskWorkSample& disk : disks) out.sample({{"directory", disk.directory}}, uint64_t{disk.paced ? 1U : 0U});
  out.gauge("pelton_disk_backlog_bytes", "Background work that is due on the disk and has not been done yet.");
  for_each_kind([](const storage::DiskScheduler::Totals& totals) { return totals.backlog_bytes; });
  out.gauge("pelton_disk_backlog_growing_seconds", "Time for which the backlog of background work has kept growing.");
  for_each_kind([](const storage::DiskScheduler::Totals& totals) { return totals.growing_ns / 1'000'000'000; });
  out.counter("pelton_disk_paced_work_seconds_total", "Time that paced steps of background work have used the disk.");
  for_each_kind([](const storage::DiskScheduler::Totals& totals) { return static_cast<double>(totals.busy_ns) / 1e9; });
}

}  // namespace pelton::broker
