#include "tools/cli/cluster/move_space.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "reactor/base/printable.h"
#include "tools/cli/operations/cluster_format.h"

namespace pelton::cli {
namespace {

DiskSpace space_with(const ClusterState& cluster, std::span<const Move> moves) {
  const ReplicaLocations locations(cluster);
  DiskSpace space(cluster, locations);
  for (const Move& move : moves) reserve_copies(space, locations, move, *move.partition);
  return space;
}

}  // namespace

void reserve_copies(DiskSpace& space, const ReplicaLocations& locations, const Move& move, const PartitionState& now) {
  for (int32_t broker : move.copying()) {
    const auto path = move.log_dirs.find(broker);
    const ReplicaLocations::Location location = locations.of(now.id, broker);
    Disk* disk = nullptr;
    if (path == move.log_dirs.end()) {
      if (!has_id(now.replicas, broker)) disk = space.roomiest(broker);
    } else if (path->second != location.path && path->second != location.future_path) {
      disk = space.find(broker, path->second);
    }
    if (disk != nullptr) disk->incoming += static_cast<int64_t>(now.bytes);
  }
}

std::string missing_space_text(DiskSpace& space, double fill) {
  std::vector<std::string> parts;
  for (const auto& [id, disks] : space.by_broker()) {
    for (const Disk& disk : disks) {
      if (disk.incoming == 0 || disk.room(fill) >= 0) continue;
      parts.push_back(fmt::format("broker {} lacks {} in {} to stay below {:.0f}%", id,
                                  size_text(static_cast<uint64_t>(-disk.room(fill))), printable(disk.path),
                                  100 * fill));
    }
  }
  return fmt::format("{}", fmt::join(parts, ", and "));
}

std::string missing_space_text(const ClusterState& cluster, std::span<const Move> moves) {
  DiskSpace space = space_with(cluster, moves);
  return missing_space_text(space, kMaxDiskFill);
}

BrokerIds brokers_with_unknown_space(const ClusterState& cluster, std::span<const Move> moves) {
  DiskSpace space = space_with(cluster, moves);
  BrokerIds ids;
  for (const auto& [id, disks] : space.by_broker()) {
    if (std::ranges::any_of(disks, [](const Disk& disk) { return disk.capacity == 0 && disk.incoming > 0; }))
      ids.push_back(id);
  }
  return ids;
}

}  // namespace pelton::cli
