#include "broker/monitoring/metrics/verifier_metrics.h"

#include <cstdint>

namespace pelton::broker {

void write_verifier_metrics(MetricText& out, std::span<const ShardSample* const> shards) {
  VerifierStatus status;
  uint64_t partitions = 0;
  uint64_t offsets = 0;
  for (const ShardSample* shard : shards) {
    if (shard->process) status = shard->process->verifier;
    partitions += shard->damaged_partitions;
    offsets += shard->damaged_offsets;
  }
  out.gauge("pelton_damaged_partitions", "Partitions whose log on this broker has damaged or unreadable batches.");
  out.sample({}, partitions);
  out.gauge("pelton_damaged_offsets", "Offsets in the damaged or unreadable batches on this broker.");
  out.sample({}, offsets);
  out.counter("pelton_log_verifier_suspect_bytes_total", "Bytes verified because a reader or a job has given cause.");
  out.sample({}, status.suspect_bytes);
  out.counter("pelton_log_verifier_pass_bytes_total",
              "Bytes that the verifier's passes have read in the log directory.");
  for (const auto& pass : status.passes) out.sample({{"directory", pass.directory}}, pass.bytes);
  out.gauge("pelton_log_verifier_pass_progress_ratio", "Share of the partitions that the latest pass has verified.");
  for (const auto& pass : status.passes) out.sample({{"directory", pass.directory}}, pass.progress);
  out.gauge("pelton_log_verifier_last_pass_timestamp_seconds", "Time at which the verifier's last pass ended, or 0.");
  for (const auto& pass : status.passes) out.sample({{"directory", pass.directory}}, pass.finished_ms / 1000);
}

}  // namespace pelton::broker
