#include "tools/cli/operations/load_report.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/operations/load_sampler.h"

namespace pelton::cli {
namespace {

constexpr size_t kTopPartitions = 10;

std::vector<PartitionState> top_partitions(const ClusterState& cluster, uint64_t PartitionState::* value) {
  PartitionList ranked;
  for (const PartitionState& partition : cluster.partitions) {
    if (partition.*value > 0) ranked.push_back(&partition);
  }
  std::ranges::stable_sort(ranked, [&](const auto* one, const auto* other) { return one->*value > other->*value; });
  ranked.resize(std::min(ranked.size(), kTopPartitions));
  std::vector<PartitionState> top;
  top.reserve(ranked.size());
  for (const PartitionState* partition : ranked) top.push_back(*partition);
  return top;
}

}  // namespace

Expected<LoadReport> read_load(client::Admin& admin, std::chrono::seconds sample) {
  auto cluster = read_cluster(admin, kAllReplicas);
  if (!cluster) return cluster.error();
  if (Error error = sample_write_rates(admin, *cluster, sample)) return error;
  LoadReport report{.cluster = std::move(*cluster)};
  for (const auto& entry : report.cluster.brokers) report.brokers.try_emplace(entry.first);
  for (const PartitionState& partition : report.cluster.partitions) {
    add_load(report.brokers, partition, partition.replicas, partition.leader);
  }
  report.busiest = top_partitions(report.cluster, &PartitionState::write_rate);
  report.largest = top_partitions(report.cluster, &PartitionState::bytes);
  return report;
}

JsonObject broker_load_json(const LoadReport& report, int32_t broker) {
  const BrokerLoad& load = report.brokers.at(broker);
  const bool up = report.cluster.is_up(broker);
  return JsonObject()
      .integer("id", broker)
      .boolean("up", up)
      .raw("leader_bytes_per_second", up ? std::to_string(load.leader_rate) : "null")
      .raw("follower_bytes_per_second", up ? std::to_string(load.follower_rate) : "null")
      .raw("replicas", std::to_string(load.replicas))
      .raw("leaders", std::to_string(load.leaders))
      .raw("bytes", std::to_string(load.bytes));
}

JsonObject disk_use_json(const client::LogDirDescription& directory) {
  const std::optional<DiskUse> use = disk_use(directory);
  return JsonObject()
      .bytes("path", directory.path)
      .boolean("online", directory.online)
      .raw("used_bytes", use ? std::to_string(use->used) : "null")
      .raw("free_bytes", use ? std::to_string(use->free) : "null");
}

JsonObject partition_load_json(const PartitionState& partition) {
  return partition_object(partition.id)
      .integer("leader", partition.leader)
      .raw("replicas", ids_json(partition.replicas))
      .raw("bytes_per_second", std::to_string(partition.write_rate))
      .raw("bytes", std::to_string(partition.bytes));
}

}  // namespace pelton::cli
