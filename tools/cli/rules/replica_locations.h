// Tells where the brokers store each replica that they have listed.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

using PathByBroker = std::map<int32_t, std::string>;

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

 private:
  std::map<client::TopicPartition, std::map<int32_t, Location>> locations_;
};

}  // namespace pelton::cli
