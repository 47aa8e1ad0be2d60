#include "broker/monitoring/metrics/remote_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace pelton::broker {
namespace {

void write_remote_counters(MetricText& out, std::span<const ShardSample* const> shards) {
  const auto write = [&](std::string_view family, std::string_view help, uint64_t RemoteCounters::* counter) {
    uint64_t total = 0;
    for (const ShardSample* shard : shards) total += shard->remote->counters.*counter;
    family.ends_with("_total") ? out.counter(family, help) : out.gauge(family, help);
    out.sample({}, total);
  };
  using C = RemoteCounters;
  write("kafka_remote_copy_segments_total", "Segments copied to the object store.", &C::copied_segments);
  write("kafka_remote_copy_bytes_total", "Bytes of segments copied to the object store.", &C::copied_bytes);
  write("kafka_remote_delete_segments_total", "Segments deleted from the object store.", &C::deleted_segments);
  write("pelton_remote_orphans_deleted_total", "Deleted objects that belonged to no segment.", &C::deleted_orphans);
  write("pelton_remote_downloads_total", "Downloads from the object store into the cache.", &C::downloads);
  write("pelton_remote_download_bytes_total", "Bytes downloaded into the cache.", &C::downloaded_bytes);
  write("pelton_remote_fetches_throttled_total", "Remote reads delayed by their quota.", &C::throttled_fetches);
  write("pelton_remote_cache_hits_total", "Remote reads served from the cache.", &C::cache_hits);
  write("pelton_remote_cache_misses_total", "Remote reads that waited for a download.", &C::cache_misses);
  write("pelton_remote_cache_bytes", "Size of the cache of remote segments.", &C::cache_bytes);
  write("pelton_remote_rebuilds_total", "Followers that restarted after a remote segment.", &C::rebuilt_replicas);
  write("pelton_remote_store_mismatches_total",
        "Uploads and deletions held back because the store lacks recorded objects.", &C::mismatches);
  write("pelton_remote_data_errors_total", "Times that remote data was found missing or damaged.", &C::lost_objects);
}

void write_remote_outcomes(MetricText& out, std::span<const ShardSample* const> shards) {
  out.counter("pelton_remote_errors_total", "Failed operations of tiered storage.");
  for (size_t i = 0; i < kRemoteActivityNames.size(); ++i) {
    uint64_t total = 0;
    for (const ShardSample* shard : shards) total += shard->remote->activities[i].errors;
    out.sample({{"activity", kRemoteActivityNames[i]}}, total);
  }
  const auto write_latest = [&](int64_t RemoteOutcomes::* time) {
    for (size_t i = 0; i < kRemoteActivityNames.size(); ++i) {
      int64_t latest_ms = 0;
      for (const ShardSample* shard : shards) latest_ms = std::max(latest_ms, shard->remote->activities[i].*time);
      out.sample({{"activity", kRemoteActivityNames[i]}}, latest_ms / 1000);
    }
  };
  out.gauge("pelton_remote_last_error_timestamp_seconds", "Time of the last failure in tiered storage, or 0.");
  write_latest(&RemoteOutcomes::last_error_ms);
  out.gauge("pelton_remote_last_success_timestamp_seconds", "Time of the last success in tiered storage, or 0.");
  write_latest(&RemoteOutcomes::last_success_ms);
}

void write_remote_partitions(MetricText& out, std::span<const ShardSample* const> shards) {
  const auto write = [&](std::string_view family, std::string_view help, auto field, bool followers_too = false) {
    out.gauge(family, help);
    for (const ShardSample* shard : shards) {
      for (const auto& [position, status] : shard->tiered) {
        const PartitionSample& each = shard->partitions[position];
        if (!each.leads && !followers_too) continue;
        out.sample({{"topic", each.topic}, {"partition", fmt::format_int(each.index).c_str()}}, status.*field);
      }
    }
  };
  using S = TieringStatus;
  write("kafka_remote_log_size_bytes", "Size of a led partition's segments in the object store.", &S::remote_bytes);
  write("kafka_remote_log_segments", "Segments of a led partition in the object store.", &S::remote_segments);
  write("kafka_remote_copy_lag_bytes", "Size of the closed segments that are not uploaded yet.", &S::copy_lag_bytes);
  write("kafka_remote_copy_lag_segments", "Closed segments that are not uploaded yet.", &S::copy_lag_segments);
  write("kafka_log_local_start_offset", "First local offset of a tiered partition.", &S::local_start_offset, true);
}

}  // namespace

void write_remote_metrics(MetricText& out, std::span<const ShardSample* const> shards) {
  if (std::ranges::any_of(shards, [](const ShardSample* shard) { return !shard->remote; })) return;
  write_remote_counters(out, shards);
  write_remote_outcomes(out, shards);
  write_remote_partitions(out, shards);
  uint64_t loading = 0;
  for (const ShardSample* shard : shards) loading += shard->tiered_loading;
  out.gauge("pelton_remote_loading_partitions", "Tiered replicas that wait for __remote_log_metadata to be read.");
  out.sample({}, loading);
  uint64_t losses = 0;
  for (const ShardSample* shard : shards) losses += shard->remote_losses;
  out.gauge("pelton_remote_unresolved_losses", "Findings of missing or damaged remote data that still apply.");
  out.sample({}, losses);
}

}  // namespace pelton::broker
