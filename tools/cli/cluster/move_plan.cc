#include "tools/cli/cluster/move_plan.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

namespace pelton::cli {

BrokerIds Move::copying() const {
  BrokerIds ids = added();
  for (const auto& [broker, path] : log_dirs) {
    if (!has_id(ids, broker)) ids.push_back(broker);
  }
  return ids;
}

uint64_t Move::copied_bytes(const ReplicaLocations& locations) const {
  uint64_t bytes = 0;
  for (int32_t broker : copying()) {
    const ReplicaLocations::Location location = locations.of(partition->id, broker);
    const bool elsewhere = log_dirs.contains(broker) && log_dirs.at(broker) != location.path;
    bytes += std::min(elsewhere ? location.future_bytes : location.bytes, partition->bytes);
  }
  return bytes;
}

void order_for_execution(std::vector<Move>& moves) {
  std::ranges::stable_sort(moves, {}, [](const Move& move) {
    return std::tuple(move.is_blocked(), !move.copying().empty(), !move.partition->reassigning(), move.round);
  });
}

std::span<const Move> first_batch(std::span<const Move> moves, MoveLimits limits) {
  size_t size = 0;
  for (size_t copies = 0; size < std::min(moves.size(), kPartitionsPerRequest) && copies < limits.batch_size;) {
    if (moves[size].round != moves.front().round) break;
    copies += moves[size++].copying().empty() ? 0 : 1;
  }
  return moves.first(size);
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

}  // namespace pelton::cli
