#include "tools/cli/cluster/move_space.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <vector>

#include "reactor/base/printable.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {

DiskSpace space_with(const ClusterState& cluster, std::span<const Move> moves) {
  const ReplicaLocations locations(cluster);
  DiskSpace space(cluster, locations);
  for (const Move& move : moves) {
    reserve_copies(space, locations, move, *move.partition);
    for (int32_t id : move.partition->replicas) {
      const ReplicaLocations::Location location = locations.of(move.partition->id, id);
      Disk* disk = space.find(id, location.path);
      const bool leaves = !has_id(move.to, id) || (move.log_dirs.contains(id) && move.log_dirs.at(id) != location.path);
      if (disk != nullptr && leaves) disk->outgoing += static_cast<int64_t>(location.bytes);
    }
  }
  return space;
}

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
  const std::string limit =
      fill < 1 ? fmt::format("stay below {:.0f}%", 100 * fill) : "leave room for its other replicas";
  std::vector<std::string> parts;
  for (const auto& [id, disks] : space.by_broker()) {
    for (const Disk& disk : disks) {
      if (disk.incoming == 0 || disk.room(fill) >= 0) continue;
      parts.push_back(fmt::format("broker {} lacks {} in {} to {}", id,
                                  size_text(static_cast<uint64_t>(-disk.room(fill))), printable(disk.path), limit));
    }
  }
  return fmt::format("{}", fmt::join(parts, ", and "));
}

BrokerIds brokers_with_unknown_space(DiskSpace& space) {
  BrokerIds ids;
  for (const auto& [id, disks] : space.by_broker()) {
    if (std::ranges::any_of(disks, [](const Disk& disk) { return disk.capacity == 0 && disk.incoming > 0; }))
      ids.push_back(id);
  }
  return ids;
}

void await_relief(client::Admin& admin, const ClusterState& cluster, std::span<const Move> moves) {
  constexpr std::chrono::seconds kPatience{150};  // Apache Kafka can need 1.5 times the default file.delete.delay.ms.
  const auto deadline = std::chrono::steady_clock::now() + kPatience;
  DiskSpace planned = space_with(cluster, moves);
  for (const auto& [id, disks] : planned.by_broker()) {
    for (const Disk& disk : disks) {
      if (disk.outgoing == 0 || disk.room(kMaxDiskFill) + disk.incoming >= 0) continue;
      report(fmt::format("waiting until broker {} has deleted its removed replicas in {}", id, printable(disk.path)));
      for (;; std::this_thread::sleep_for(5 * kWaitSlice)) {
        const auto now = read_brokers(admin, kNoReplicas);
        if (!now || interrupted() || std::chrono::steady_clock::now() > deadline) {
          return report(
              "warning: that space is not free yet, so another rebalance would move more replicas than needed");
        }
        DiskSpace space(*now, ReplicaLocations(*now));
        const Disk* present = space.find(id, disk.path);
        // New records take some of the space meanwhile.
        if (present == nullptr || present->used <= disk.used + disk.incoming - (disk.outgoing / 10 * 9) ||
            present->room(kMaxDiskFill) >= 0) {
          break;
        }
      }
    }
  }
}

}  // namespace pelton::cli
