// A list of moves, and the order and the batches in which they run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "tools/cli/rules/cluster_state.h"
#include "tools/cli/rules/replica_locations.h"

namespace pelton::cli {

// A controller limits the records that one request may produce.
inline constexpr size_t kPartitionsPerRequest = 1000;

// The change of one partition.
struct Move {
  const PartitionState* partition = nullptr;  // It is the state from which the move was planned.
  BrokerIds to;
  PathByBroker log_dirs;
  size_t round = 0;  // See Placement::round.

  [[nodiscard]] BrokerIds added() const { return without_ids(to, partition->original()); }
  // Returns the brokers that write a copy of the partition.
  [[nodiscard]] BrokerIds copying() const;
  // Estimates the progress.
  [[nodiscard]] uint64_t copied_bytes(const ReplicaLocations& locations) const;
  // Such a move changes no replica, and gives the partition back to its preferred leader.
  [[nodiscard]] bool only_elects() const {
    return to == partition->replicas && !partition->reassigning() && log_dirs.empty();
  }
  [[nodiscard]] bool is_blocked() const { return partition->leader < 0 && !added().empty(); }
};

struct MoveLimits {
  int64_t bytes_per_second = 0;
  size_t batch_size = 0;  // This many partitions are copied at a time.
  double disk_fill = 1;   // A copy waits if it would take its disk above this share.
};

// Changes of leaders come first, because they are free, and then the moves that are running. Partitions without a
// leader to copy from come last, so that they block no others.
void order_for_execution(std::vector<Move>& moves);
std::span<const Move> first_batch(std::span<const Move> moves, MoveLimits limits);
uint64_t bytes_to_copy(std::span<const Move> moves);
// Returns the reassignments and the moves between log directories that are in progress.
std::vector<Move> running_moves(const ClusterState& cluster);

}  // namespace pelton::cli
