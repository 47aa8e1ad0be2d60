// Accounts for the space that copies of replicas take on the brokers' disks. Each log directory counts as one disk.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/cli/rules/cluster_state.h"
#include "tools/cli/rules/replica_locations.h"

namespace pelton::cli {

// No plan takes a disk above this share of its file system.
inline constexpr double kMaxDiskFill = 0.85;

// Both sizes describe the file system of a log directory, so they include other files.
struct DiskUse {
  uint64_t used = 0;
  uint64_t free = 0;
};

// Returns nothing if the broker does not report the space.
std::optional<DiskUse> disk_use(const client::LogDirDescription& directory);

struct Disk {
  std::string path;
  bool accepts = false;  // It is online and not cordoned.
  int64_t capacity = 0;  // It is 0 if the broker does not report its space.
  int64_t used = 0;      // It includes other files, and the bytes that running copies have yet to write.
  int64_t incoming = 0;  // The copies that have not started will write this much.
  int64_t outgoing = 0;  // These bytes are freed only after their moves, so no copy can count on them.

  // Returns the bytes that still fit below `fill`. It is negative above that, and huge if the space is unknown.
  // Even a fill of 1 leaves the headroom at which a Pelton broker pauses its copies.
  [[nodiscard]] int64_t room(double fill) const;
};

class DiskSpace {
 public:
  DiskSpace(const ClusterState& cluster, const ReplicaLocations& locations);

  // Returns null for an unknown directory.
  Disk* find(int32_t broker, const std::string& path);
  // Returns the accepting disk with the most room, or null if the broker has none.
  Disk* roomiest(int32_t broker);
  std::map<int32_t, std::vector<Disk>>& by_broker() { return disks_; }

 private:
  std::map<int32_t, std::vector<Disk>> disks_;
};

}  // namespace pelton::cli
