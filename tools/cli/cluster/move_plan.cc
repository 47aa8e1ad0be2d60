#include "tools/cli/cluster/move_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "tools/cli/operations/cluster_format.h"

namespace pelton::cli {

BrokerIds Move::copying() const {
  BrokerIds ids = added();
  for (const auto& [broker, path] : log_dirs) {
    if (!has_id(ids, broker)) ids.push_back(broker);
  }
  return ids;
}

ReplicaLocations::ReplicaLocations(const ClusterState& cluster) {
  for (const auto& [id, broker] : cluster.brokers) {
    for (const client::LogDirDescription& directory : broker.log_dirs) {
      for (const client::StoredReplica& replica : directory.replicas) {
        Location& location = locations_[replica.partition][id];
        (replica.future ? location.future_path : location.path) = directory.path;
        (replica.future ? location.future_bytes : location.bytes) = static_cast<uint64_t>(replica.bytes);
      }
    }
  }
}

ReplicaLocations::Location ReplicaLocations::of(const client::TopicPartition& partition, int32_t broker) const {
  auto found = locations_.find(partition);
  return found != locations_.end() && found->second.contains(broker) ? found->second.at(broker) : Location();
}

uint64_t ReplicaLocations::copied_bytes(const Move& move) const {
  uint64_t bytes = 0;
  for (int32_t broker : move.copying()) {
    const Location location = of(move.partition->id, broker);
    const bool elsewhere = move.log_dirs.contains(broker) && move.log_dirs.at(broker) != location.path;
    bytes += std::min(elsewhere ? location.future_bytes : location.bytes, move.partition->bytes);
  }
  return bytes;
}

uint64_t bytes_to_copy(std::span<const Move> moves) {
  uint64_t bytes = 0;
  for (const Move& move : moves) bytes += move.partition->bytes * move.copying().size();
  return bytes;
}

std::vector<Move> running_moves(const ClusterState& cluster) {
  const ReplicaLocations locations(cluster);
  std::vector<Move> moves;
  for (const PartitionState& partition : cluster.partitions) {
    Move move{&partition, partition.target()};
    for (int32_t broker : move.to) {
      std::string path = locations.of(partition.id, broker).future_path;
      if (!path.empty()) move.log_dirs[broker] = std::move(path);
    }
    if (partition.reassigning() || !move.log_dirs.empty()) moves.push_back(std::move(move));
  }
  return moves;
}

std::string moves_table(const ClusterState& cluster, std::span<const Move> moves) {
  const ReplicaLocations locations(cluster);
  TableRows rows = {{"PARTITION", "FROM", "TO", "TO-COPY", "COPIED"}};
  // A long table is cut off, so the largest copies come first.
  std::vector<Move> sorted(moves.begin(), moves.end());
  std::ranges::stable_sort(sorted, std::greater(), [](const Move& move) { return bytes_to_copy({&move, 1}); });
  for (const Move& move : sorted) {
    std::string to = ids_text(move.to);
    for (const auto& [broker, path] : move.log_dirs) to += fmt::format(" {}={}", broker, path);
    rows.push_back({partition_label(move.partition->id), ids_text(move.partition->original()), to,
                    size_text(bytes_to_copy({&move, 1})), size_text(locations.copied_bytes(move))});
  }
  return short_table(std::move(rows));
}

std::string load_table(const ClusterState& cluster, std::span<const Move> moves) {
  struct Load {
    size_t replicas = 0;
    size_t leaders = 0;
    uint64_t bytes = 0;
  };
  std::map<int32_t, Load> before, after;
  std::map<const PartitionState*, BrokerIds> targets;
  for (const Move& move : moves) targets[move.partition] = move.to;
  for (const PartitionState& partition : cluster.partitions) {
    auto add = [&](std::map<int32_t, Load>& loads, const BrokerIds& ids) {
      for (int32_t id : ids) {
        ++loads[id].replicas;
        loads[id].leaders += id == ids.front() ? 1 : 0;
        loads[id].bytes += partition.bytes;
      }
    };
    add(before, partition.original());
    add(after, targets.contains(&partition) ? targets[&partition] : partition.target());
  }
  TableRows rows = {{"BROKER", "RACK", "REPLICAS", "PREFERRED-LEADERS", "SIZE"}};
  for (const auto& [id, broker] : cluster.brokers) {
    rows.push_back({std::to_string(id), broker.rack, fmt::format("{} -> {}", before[id].replicas, after[id].replicas),
                    fmt::format("{} -> {}", before[id].leaders, after[id].leaders),
                    fmt::format("{} -> {}", size_text(before[id].bytes), size_text(after[id].bytes))});
  }
  return table(std::move(rows));
}

std::string moves_json(const ClusterState& cluster, std::span<const Move> moves) {
  const ReplicaLocations locations(cluster);
  std::vector<std::string> objects;
  for (const Move& move : moves) {
    std::vector<std::string> log_dirs;
    log_dirs.reserve(move.log_dirs.size());
    for (const auto& [broker, path] : move.log_dirs) {
      log_dirs.push_back(JsonObject().integer("broker", broker).bytes("path", path).text());
    }
    objects.push_back(partition_object(move.partition->id)
                          .raw("from", ids_json(move.partition->original()))
                          .raw("to", ids_json(move.to))
                          .raw("log_dirs", json_array(log_dirs))
                          .raw("bytes", std::to_string(bytes_to_copy({&move, 1})))
                          .raw("copied_bytes", std::to_string(locations.copied_bytes(move)))
                          .text());
  }
  return JsonObject().raw("moves", json_array(objects)).raw("bytes", std::to_string(bytes_to_copy(moves))).line();
}

}  // namespace pelton::cli
