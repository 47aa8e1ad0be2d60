// Checks that the copies of moves fit on their disks.
#pragma once

#include <span>
#include <string>

#include "tools/cli/cluster/move_plan.h"
#include "tools/cli/rules/disk_space.h"

namespace pelton::cli {

// A move that may exceed kMaxDiskFill still does not fill its disk, which would take other replicas offline.
inline constexpr double kLastDiskFill = 0.98;

// Adds the move's copies to Disk::incoming, except those that have started. `now` is the partition's present state.
void reserve_copies(DiskSpace& space, const ReplicaLocations& locations, const Move& move, const PartitionState& now);
// Names each disk that its incoming copies take above `fill`, with the missing bytes. It is empty if there is none.
std::string missing_space_text(DiskSpace& space, double fill);
// The same for all moves of a plan at once.
std::string missing_space_text(const ClusterState& cluster, std::span<const Move> moves);
// Returns the brokers that receive copies, and do not report their free space.
BrokerIds brokers_with_unknown_space(const ClusterState& cluster, std::span<const Move> moves);

}  // namespace pelton::cli
