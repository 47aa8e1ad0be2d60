// Checks that the copies of moves fit on their disks.
#pragma once

#include <span>
#include <string>

#include "pelton/admin.h"
#include "tools/cli/cluster/move_plan.h"
#include "tools/cli/rules/disk_space.h"

namespace pelton::cli {

// Returns the disks with the bytes that the moves bring and take.
DiskSpace space_with(const ClusterState& cluster, std::span<const Move> moves);
// Adds the move's copies to Disk::incoming, except those that have started. `now` is the partition's present state.
void reserve_copies(DiskSpace& space, const ReplicaLocations& locations, const Move& move, const PartitionState& now);
// Names each disk that its incoming copies take above `fill`, with the missing bytes. It is empty if there is none.
std::string missing_space_text(DiskSpace& space, double fill);
// Returns the brokers that receive copies, and do not report their free space.
BrokerIds brokers_with_unknown_space(DiskSpace& space);
// Waits until the full disks from which the finished moves have taken replicas have freed that space. A rebalance
// before that would relieve them again.
void await_relief(client::Admin& admin, const ClusterState& cluster, std::span<const Move> moves);

}  // namespace pelton::cli
