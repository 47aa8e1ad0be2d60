// A list of moves, and how it is shown.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

using PathByBroker = std::map<int32_t, std::string>;

// The change of one partition.
struct Move {
  const PartitionState* partition = nullptr;  // It is the state from which the move was planned.
  BrokerIds to;
  PathByBroker log_dirs;

  [[nodiscard]] BrokerIds added() const { return without_ids(to, partition->original()); }
  // Returns the brokers that write a copy of the partition.
  [[nodiscard]] BrokerIds copying() const;
};

// Tells where the brokers store each replica that they have listed.
class ReplicaLocations {
 public:
  struct Location {
    std::string path;
    std::string future_path;  // It is empty unless the replica is moving to another directory.
    uint64_t bytes = 0;
    uint64_t future_bytes = 0;
  };

  explicit ReplicaLocations(const ClusterState& cluster);
  // The result is empty if the broker has not listed the replica.
  [[nodiscard]] Location of(const client::TopicPartition& partition, int32_t broker) const;
  // Estimates the progress of a move.
  [[nodiscard]] uint64_t copied_bytes(const Move& move) const;

 private:
  std::map<client::TopicPartition, std::map<int32_t, Location>> locations_;
};

uint64_t bytes_to_copy(std::span<const Move> moves);
// Returns the reassignments and the moves between log directories that are in progress.
std::vector<Move> running_moves(const ClusterState& cluster);

std::string moves_table(const ClusterState& cluster, std::span<const Move> moves);
// Shows the load of each broker before and after the moves.
std::string load_table(const ClusterState& cluster, std::span<const Move> moves);
std::string moves_json(const ClusterState& cluster, std::span<const Move> moves);

}  // namespace pelton::cli
