#include "broker/monitoring/metrics/resource_metrics.h"

namespace pelton::broker {

void write_disk_metrics(MetricText& out, std::span<const DiskSample> disks) {
  out.gauge("kafka_log_directory_online", "1 if the log directory is online, and 0 if it has failed or is missing.");
  for (const DiskSample& disk : disks) out.sample({{"directory", disk.path}}, static_cast<uint64_t>(disk.online));
  out.gauge("kafka_log_directory_size_bytes", "Size of the file system that holds the log directory.");
  for (const DiskSample& disk : disks) {
    if (disk.space) out.sample({{"directory", disk.path}}, disk.space->total_bytes);
  }
  out.gauge("kafka_log_directory_free_bytes", "Free space that an unprivileged user may fill in the log directory.");
  for (const DiskSample& disk : disks) {
    if (disk.space) out.sample({{"directory", disk.path}}, disk.space->usable_bytes);
  }
}

void write_limit_metrics(MetricText& out, const ProcessSample& process) {
  out.gauge("pelton_memory_limit_bytes",
            "Memory from which the budgets are derived: pelton.memory.bytes, the cgroup's limit or the machine's.");
  out.sample({}, process.memory_limit);
  out.gauge("pelton_producer_memory_bytes", "Memory used by the producer state of all partitions.");
  out.sample({}, process.producer_memory_used);
  out.gauge("pelton_producer_memory_limit_bytes", "Memory limit for producer state (pelton.producers.max.bytes).");
  out.sample({}, process.producer_memory_limit);
  out.gauge("pelton_cpu_limit_cores", "Cores in the affinity mask, or the cgroup's CPU quota if that is lower.");
  out.sample({}, process.cpu_limit);
}

}  // namespace pelton::broker
