#include "tools/cli/rules/disk_space.h"

#include <algorithm>

#include "storage/file/space_limit.h"

namespace pelton::cli {
namespace {

// Sums of sizes below this limit cannot overflow. A larger file system counts as one of unknown size.
constexpr int64_t kMaxCapacity = int64_t{1} << 56;

}  // namespace

std::optional<DiskUse> disk_use(const client::LogDirDescription& directory) {
  const int64_t total = directory.total_bytes;
  if (!directory.online || total <= 0 || total >= kMaxCapacity || directory.usable_bytes < 0) return std::nullopt;
  const int64_t free = std::min(directory.usable_bytes, total);
  return DiskUse{.used = static_cast<uint64_t>(total - free), .free = static_cast<uint64_t>(free)};
}

int64_t Disk::room(double fill) const {
  if (capacity == 0) return kMaxCapacity - incoming;
  const auto size = static_cast<uint64_t>(capacity);
  const auto headroom = static_cast<int64_t>(storage::headroom_bytes({.total_bytes = size, .usable_bytes = size}));
  return std::min(static_cast<int64_t>(static_cast<double>(capacity) * fill), capacity - headroom) - used - incoming;
}

DiskSpace::DiskSpace(const ClusterState& cluster, const ReplicaLocations& locations) {
  for (const auto& [id, broker] : cluster.brokers) {
    std::vector<Disk>& disks = disks_[id];
    for (const client::LogDirDescription& directory : broker.log_dirs) {
      Disk& disk = disks.emplace_back(Disk{directory.path, directory.online && !directory.cordoned});
      const DiskUse use = disk_use(directory).value_or(DiskUse());
      disk.capacity = static_cast<int64_t>(use.used + use.free);
      disk.used = static_cast<int64_t>(use.used);
    }
  }
  for (const PartitionState& partition : cluster.partitions) {
    auto reserve = [&](Disk* disk, uint64_t copied) {
      if (disk != nullptr) disk->used += static_cast<int64_t>(partition.bytes - std::min(copied, partition.bytes));
    };
    for (int32_t id : partition.replicas) {
      const ReplicaLocations::Location location = locations.of(partition.id, id);
      if (!location.future_path.empty()) reserve(find(id, location.future_path), location.future_bytes);
      if (!has_id(partition.adding, id) || has_id(partition.isr, id)) continue;
      reserve(location.path.empty() ? roomiest(id) : find(id, location.path), location.bytes);
    }
  }
}

Disk* DiskSpace::find(int32_t broker, const std::string& path) {
  std::vector<Disk>& disks = disks_[broker];
  const auto found = std::ranges::find(disks, path, &Disk::path);
  return found == disks.end() ? nullptr : &*found;
}

Disk* DiskSpace::roomiest(int32_t broker) {
  Disk* best = nullptr;
  for (Disk& disk : disks_[broker]) {
    if (disk.accepts && (best == nullptr || disk.room(kMaxDiskFill) > best->room(kMaxDiskFill))) best = &disk;
  }
  return best;
}

}  // namespace pelton::cli
