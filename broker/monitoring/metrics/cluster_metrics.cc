#include "broker/monitoring/metrics/cluster_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string_view>

namespace pelton::broker {
namespace {

void write_membership(MetricText& out, const std::optional<MembershipSample>& member) {
  out.gauge("kafka_broker_state", "1 for this broker's current state in its cluster, and 0 for the other states.");
  for (std::string_view state : MembershipSample::kStates) {
    if (member) out.sample({{"state", state}}, uint64_t{state == member->state});
  }
  out.gauge("kafka_active_controller_id", "Node id of the active controller, or -1 if this broker knows none.");
  if (member) out.sample({}, int64_t{member->status.controller_id});
  out.gauge("kafka_metadata_lag_records", "Committed metadata records that this broker has not applied yet.");
  if (member) out.sample({}, member->lag_records);
  out.gauge("kafka_metadata_age_seconds", "Time since this broker last fetched metadata from the active controller.");
  if (member && member->metadata_age_ms) out.sample({}, static_cast<double>(*member->metadata_age_ms) / 1e3);
  out.counter("kafka_metadata_errors_total", "Metadata records that this broker could not apply.");
  if (member) out.sample({}, member->status.skipped_records);
  out.gauge("pelton_metadata_copy_lag_seconds", "Time for which a change has waited for the metadata copy on disk.");
  if (member) out.sample({}, static_cast<double>(member->status.copy_lag_ns) / 1e9);
  out.gauge("pelton_unsafe_controllers", "Controllers whose version forgets eligible leader replicas.");
  if (member) out.sample({}, member->status.unsafe_controllers);
}

void write_quorum(MetricText& out, const std::map<int32_t, VoterStatus>& voters) {
  out.gauge("kafka_quorum_voters", "Controllers of the cluster, by state. Every broker reports all of them.");
  if (!voters.empty()) {
    const int64_t up = std::ranges::count_if(voters, [](const auto& each) { return each.second.up; });
    out.sample({{"state", "up"}}, up);
    out.sample({{"state", "down"}}, static_cast<int64_t>(voters.size()) - up);
  }
  out.gauge("kafka_quorum_voter_up", "1 if a controller is active or has fetched the metadata log within 10 s.");
  for (const auto& [id, voter] : voters) out.sample({{"voter", fmt::format_int(id).c_str()}}, uint64_t{voter.up});
  out.gauge("kafka_quorum_voter_lag_records", "Committed metadata records that a controller lacks.");
  for (const auto& [id, voter] : voters) {
    if (voter.lag_records) out.sample({{"voter", fmt::format_int(id).c_str()}}, *voter.lag_records);
  }
}

void write_failover(MetricText& out, const std::optional<MembershipSample>& member) {
  out.gauge("pelton_failover_watched_peers", "Other brokers to which fast failover has an established connection.");
  if (member) out.sample({}, member->status.failover.watched_peers);
  out.counter("pelton_failover_reports_total", "Reports of a dead broker that this broker sent to the controller.");
  if (member) {
    out.sample({{"result", "accepted"}}, member->status.failover.accepted_reports);
    out.sample({{"result", "failed"}}, member->status.failover.failed_reports);
  }
  out.counter("pelton_failover_withheld_total", "Times that another broker seemed dead but was not reported.");
  for (size_t i = 0; member && i < FailoverStatus::kReasons.size(); ++i)
    out.sample({{"reason", FailoverStatus::kReasons[i]}}, member->status.failover.withheld[i]);
}

void write_cluster_view(MetricText& out, const ShardSample& first) {
  out.gauge("kafka_cluster_brokers", "Registered brokers of the cluster, by state. Every broker reports all of them.");
  if (first.membership) {
    std::map<std::string_view, uint64_t> counts{{"active", 0}, {"fenced", 0}, {"shutting_down", 0}};
    for (const auto& [id, broker] : *first.catalog->brokers()) ++counts[state_name(broker)];
    for (const auto& [state, count] : counts) out.sample({{"state", state}}, count);
  }
  out.gauge("kafka_cluster_offline_partitions", "Partitions without a leader. Every broker reports all of them.");
  if (first.membership) out.sample({}, ClusterCensus::of(*first.catalog).leaderless);
}

void write_impaired_replicas(MetricText& out, std::span<const ShardSample* const> shards) {
  out.gauge("pelton_impaired_replicas", "Replicas on this broker that cannot work or may lack records, by cause.");
  for (size_t i = 0; shards.front()->membership && i < ImpairedReplicas::kCauses.size(); ++i) {
    uint64_t total = 0;
    for (const ShardSample* shard : shards) total += shard->impaired.counts[i];
    out.sample({{"cause", ImpairedReplicas::kCauses[i]}}, total);
  }
}

void write_pipeline_depths(MetricText& out, std::span<const ShardSample* const> shards) {
  std::map<int32_t, int> leaders;
  for (const ShardSample* shard : shards) {
    for (const auto& [id, depth] : shard->pipeline_depths) leaders[id] = std::max(leaders[id], depth);
  }
  out.gauge("pelton_follower_pipeline_depth", "Fetches that this broker keeps at a leader, or 0 without pipelining.");
  for (const auto& [id, depth] : leaders) out.sample({{"leader", fmt::format_int(id).c_str()}}, int64_t{depth});
}

void write_replica_lag(MetricText& out, std::span<const ShardSample* const> shards) {
  LagByBroker followers;
  for (const ShardSample* shard : shards) {
    for (const auto& [id, lag] : shard->led.followers) followers[id].add(lag);
  }
  out.gauge("kafka_replica_lag_records", "Records that a follower lacks, in all partitions that this broker leads.");
  for (const auto& [id, lag] : followers) {
    if (lag.records) out.sample({{"replica", fmt::format_int(id).c_str()}}, *lag.records);
  }
  out.gauge("kafka_replica_lag_seconds",
            "Longest time since an in-sync follower had all records of a partition that this broker leads.");
  for (const auto& [id, lag] : followers) {
    if (lag.ms) out.sample({{"replica", fmt::format_int(id).c_str()}}, static_cast<double>(*lag.ms) / 1e3);
  }
}

}  // namespace

void write_cluster_metrics(MetricText& out, std::span<const ShardSample* const> shards) {
  const ShardSample& first = *shards.front();
  auto sum = [&](auto part, auto field) {
    uint64_t total = 0;
    for (const ShardSample* shard : shards) total += shard->*part.*field;
    return total;
  };
  auto write_sum = [&](auto part, auto field) {
    if (first.membership) out.sample({}, sum(part, field));
  };
  write_membership(out, first.membership);
  write_quorum(out, first.membership ? first.membership->status.voters : std::map<int32_t, VoterStatus>());
  write_failover(out, first.membership);
  write_cluster_view(out, first);
  out.gauge("kafka_leader_partitions", "Partitions that this broker leads.");
  out.sample({}, sum(&ShardSample::led, &LeaderSummary::partitions));
  out.gauge("kafka_under_replicated_partitions", "Partitions that this broker leads and whose ISR lacks a replica.");
  write_sum(&ShardSample::led, &LeaderSummary::under_replicated);
  out.gauge("kafka_under_min_isr_partitions",
            "Partitions that this broker leads with fewer in-sync replicas than min.insync.replicas.");
  write_sum(&ShardSample::led, &LeaderSummary::under_min_isr);
  out.counter("kafka_isr_expands_total", "ISR expansions that the controller accepted from this broker.");
  write_sum(&ShardSample::isr, &IsrCounters::expands);
  out.counter("kafka_isr_shrinks_total", "ISR shrinks that the controller accepted from this broker.");
  write_sum(&ShardSample::isr, &IsrCounters::shrinks);
  out.counter("pelton_follower_stall_removals_total",
              "Removals of a follower from an ISR after it alone held back a commit for pelton.follower.stall.ms.");
  write_sum(&ShardSample::isr, &IsrCounters::stall_removals);
  out.counter("kafka_isr_failed_updates_total", "ISR changes of this broker that the controller rejected.");
  write_sum(&ShardSample::isr, &IsrCounters::failed_updates);
  out.gauge("pelton_isolated_partitions", "Partitions that this broker leads and that no running follower fetches.");
  write_sum(&ShardSample::isr, &IsrCounters::isolated_partitions);
  out.counter("pelton_isolation_handovers_total", "Leaderships that this broker gave up because no follower fetched.");
  write_sum(&ShardSample::isr, &IsrCounters::handovers);
  write_replica_lag(out, shards);
  write_pipeline_depths(out, shards);
  int64_t max_lag = 0;
  for (const ShardSample* shard : shards) max_lag = std::max(max_lag, shard->followed.max_lag);
  out.gauge("kafka_follower_max_lag_records", "Largest distance from a local log end to its leader's high watermark.");
  if (first.membership) out.sample({}, max_lag);
  out.gauge("kafka_follower_failed_partitions", "Followed partitions that are offline or whose fetches keep failing.");
  write_sum(&ShardSample::followed, &FollowerStatus::failed_partitions);
  out.counter("kafka_follower_truncations_total", "Times that this broker cut a log to match its leader's.");
  write_sum(&ShardSample::follower_counters, &FollowerCounters::truncations);
  out.counter("pelton_committed_truncations_total", "Times that this broker had to cut committed records from a log.");
  write_sum(&ShardSample::follower_counters, &FollowerCounters::truncations_below_high_watermark);
  out.counter("pelton_repaired_segments_total", "Missing or damaged segments that this broker has written again.");
  write_sum(&ShardSample::follower_counters, &FollowerCounters::repaired_segments);
  write_impaired_replicas(out, shards);
  out.counter("kafka_replication_in_bytes_total", "Bytes of record batches received from leaders.");
  write_sum(&ShardSample::follower_counters, &FollowerCounters::bytes_in);
  out.counter("kafka_replication_out_bytes_total", "Bytes of record batches sent to followers.");
  write_sum(&ShardSample::isr, &IsrCounters::replication_bytes_out);
}

}  // namespace pelton::broker
