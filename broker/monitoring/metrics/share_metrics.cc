#include "broker/monitoring/metrics/share_metrics.h"

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <string_view>

namespace pelton::broker {
namespace {

void write_share_delivery(MetricText& out, std::span<const ShardSample* const> shards) {
  using share::ShareCounters;
  const auto sum = [&](uint64_t ShareCounters::* counter) {
    uint64_t total = 0;
    for (const ShardSample* shard : shards) total += shard->shares.*counter;
    return total;
  };
  const auto write_counter = [&](std::string_view family, std::string_view help, uint64_t ShareCounters::* counter) {
    out.counter(family, help);
    out.sample({}, sum(counter));
  };
  write_counter("kafka_share_records_delivered_total", "Records delivered to share consumers, counting every attempt.",
                &ShareCounters::records_delivered);
  out.counter("kafka_share_records_acknowledged_total", "Records that share consumers accepted, released or rejected.");
  out.sample({{"type", "accept"}}, sum(&ShareCounters::records_accepted));
  out.sample({{"type", "release"}}, sum(&ShareCounters::records_released));
  out.sample({{"type", "reject"}}, sum(&ShareCounters::records_rejected));
  write_counter("kafka_share_locks_expired_total", "Records whose acquisition lock expired before an acknowledgement.",
                &ShareCounters::expired_locks);
  write_counter("kafka_share_records_exhausted_total", "Records that reached their share group's delivery limit.",
                &ShareCounters::records_archived);
  write_counter("kafka_share_dead_letters_total", "Records of share groups written to a dead-letter queue.",
                &ShareCounters::dead_letters);
  write_counter("pelton_share_state_write_failures_total", "Failed writes of delivery state to a share coordinator.",
                &ShareCounters::failed_state_writes);
  out.gauge("kafka_share_sessions", "Open share sessions.");
  out.sample({}, sum(&ShareCounters::sessions));
  out.gauge("kafka_share_partitions", "Share partitions whose delivery state this broker holds as their leader.");
  out.sample({}, sum(&ShareCounters::share_partitions));
}

void write_share_memory(MetricText& out, std::span<const ShardSample* const> shards) {
  const auto per_shard = [&](uint64_t ShardSample::* value) {
    for (const ShardSample* shard : shards)
      out.sample({{"shard", fmt::format_int(shard->shard).c_str()}}, shard->*value);
  };
  out.gauge("pelton_share_state_memory_bytes", "Memory used by the share partitions of the share coordinators.");
  per_shard(&ShardSample::share_state_memory_used);
  out.gauge("pelton_share_state_memory_limit_bytes", "Share state memory limit. Above it, new state is rejected.");
  per_shard(&ShardSample::share_state_memory_limit);
  out.counter("pelton_share_state_requests_rejected_total",
              "Share state requests rejected because the share state memory limit was reached.");
  per_shard(&ShardSample::share_state_requests_rejected);
}

void write_share_progress(MetricText& out, std::span<const ShardSample* const> shards, const ReadableRanges& ranges) {
  const auto write = [&](std::string_view family, std::string_view help, const auto& value) {
    out.gauge(family, help);
    for (const ShardSample* shard : shards) {
      for (const SharePartitionSample& each : shard->share_partitions) {
        const std::optional<int64_t> number = value(each);
        if (!number) continue;
        const fmt::format_int partition(each.partition);
        out.sample({{"group", each.group}, {"topic", each.topic}, {"partition", partition.c_str()}}, *number);
      }
    }
  };
  write("kafka_sharegroup_start_offset", "The offset below which a share group has finished all records.",
        [](const SharePartitionSample& each) { return each.progress.start_offset; });
  write("kafka_sharegroup_delivery_complete_records", "Records above its start offset that a share group has finished.",
        [](const SharePartitionSample& each) { return each.progress.delivery_complete_count; });
  write("kafka_sharegroup_lag", "Records below the partition's high watermark that a share group has not finished.",
        [&](const SharePartitionSample& each) -> std::optional<int64_t> {
          const auto range = ranges.find({each.topic, each.partition});
          if (range == ranges.end()) return std::nullopt;
          return range->second.limit_lag(each.progress.lag(range->second.end));
        });
}

}  // namespace

void write_share_metrics(MetricText& out, std::span<const ShardSample* const> shards, const ReadableRanges& ranges) {
  write_share_delivery(out, shards);
  write_share_memory(out, shards);
  write_share_progress(out, shards, ranges);
}

}  // namespace pelton::broker
