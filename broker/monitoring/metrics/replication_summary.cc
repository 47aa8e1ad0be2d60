#include "broker/monitoring/metrics/replication_summary.h"

#include <algorithm>

#include "broker/api/services/services.h"
#include "broker/control/cluster/membership.h"
#include "broker/replica/partition/replica.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

uint64_t ms_since(uint64_t then_ns, uint64_t now_ns) { return (now_ns - std::min(then_ns, now_ns)) / 1'000'000; }

bool is_in_sync(const PartitionInfo& partition, int32_t broker) {
  return std::ranges::find(partition.isr, broker) != partition.isr.end();
}

std::string_view member_state_name(const MembershipStatus& status) {
  if (status.state == MemberState::kStarting) return "starting";
  if (status.state == MemberState::kRecovering) return "recovering";
  if (status.state == MemberState::kRunning) return status.fenced ? "fenced" : "running";
  return "shutting_down";
}

}  // namespace

void ReplicaLag::add(const ReplicaLag& other) {
  if (other.records) records = records.value_or(0) + *other.records;
  if (other.ms) ms = std::max(ms.value_or(0), *other.ms);
}

void LeaderSummary::add(Partition& partition, uint64_t now_ns) {
  if (!partition.is_leader()) return;
  ++partitions;
  const IsrState* isr = partition.is_replicated() ? partition.replica()->isr_state() : nullptr;
  if (isr == nullptr) return;
  under_replicated += isr->under_replicated() ? 1 : 0;
  under_min_isr += isr->under_min_isr() ? 1 : 0;
  if (partition.log().unopened() || partition.log().failed()) return;
  const int64_t end = partition.log().written_end().offset;
  for (const FollowerState& follower : isr->followers()) {
    ReplicaLag lag;
    if (follower.end_offset >= 0) lag.records = static_cast<uint64_t>(std::max<int64_t>(end - follower.end_offset, 0));
    if (isr->in_isr(follower.id) && follower.caught_up_ns) {
      lag.ms = follower.end_offset >= end ? 0 : ms_since(*follower.caught_up_ns, now_ns);
    }
    followers[follower.id].add(lag);
  }
}

bool ImpairedReplicas::add(Partition& partition) {
  constexpr size_t kMissingSegments = 4;
  constexpr size_t kUnverified = 5;
  if (!partition.is_replicated()) return false;
  const ReplicaCondition& condition = partition.replica()->condition();
  if (condition.impairment()) ++counts[static_cast<size_t>(*condition.impairment())];
  if (partition.log().findings().gap_from(0)) ++counts[kMissingSegments];
  if (!condition.complete()) ++counts[kUnverified];
  return condition.impairment() || (!condition.verified() && partition.leader_id() < 0);
}

bool is_under_replicated(const PartitionInfo& partition) {
  const size_t adding = partition.extra ? partition.extra->adding_replicas.size() : 0;
  return partition.isr.size() + adding < partition.replicas.size();
}

bool is_under_min_isr(const TopicInfo& topic, const PartitionInfo& partition) {
  const auto configured = static_cast<size_t>(topic.replication.min_insync_replicas);
  return partition.isr.size() < std::min(configured, partition.replicas.size());
}

bool has_current_offsets(const BrokerShard& here, const Partition& partition) {
  if (partition.is_leader()) return true;
  const PartitionInfo* info = here.catalog->find_partition(partition.id().topic, partition.id().partition);
  return info != nullptr && is_in_sync(*info, here.config.node_id);
}

ClusterCensus ClusterCensus::of(const CatalogSnapshot& catalog) {
  ClusterCensus census;
  for (const auto& [name, topic] : catalog.topics()) {
    for (const PartitionInfo& partition : topic->partitions) {
      const bool has_leader = partition.leader >= 0;
      census.leaderless += has_leader ? 0 : 1;
      census.under_replicated += has_leader && is_under_replicated(partition) ? 1 : 0;
      census.under_min_isr += has_leader && is_under_min_isr(*topic, partition) ? 1 : 0;
      for (int32_t id : partition.replicas) {
        Broker& broker = census.brokers[id];
        ++broker.replicas;
        broker.leaders += partition.leader == id ? 1 : 0;
        broker.out_of_sync += is_in_sync(partition, id) ? 0 : 1;
      }
    }
  }
  return census;
}

std::optional<MembershipSample> MembershipSample::of(const BrokerShard& here) {
  if (!here.config.cluster.has_other_brokers() || here.shard.id() != kCatalogShard) return std::nullopt;
  const MembershipStatus& current = here.services->catalog_shard->membership;
  MembershipSample sample{.state = member_state_name(current),
                          .status = current,
                          .lag_records = std::max<int64_t>(current.high_watermark - current.applied_end, 0)};
  if (current.last_fetch_ns != 0) sample.metadata_age_ms = ms_since(current.last_fetch_ns, here.shard.loop().now_ns());
  return sample;
}

}  // namespace pelton::broker
