// LeaderHints: collects the leaders that one Produce or Fetch response names, and their addresses (KIP-951).
//
// It allocates nothing until the first hint. Its arguments must stay unchanged until the response has been encoded.
#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "broker/core/metadata/topology.h"

namespace pelton::broker {

class LeaderHints {
 public:
  LeaderHints(const CatalogSnapshot& snapshot, const ConnectionInfo& connection, const BrokerConfig& config)
      : snapshot_(snapshot), connection_(connection), config_(config) {}

  // Fills in the CurrentLeader field of a partition's response.
  template <class LeaderIdAndEpoch>
  void add(const PartitionInfo& partition, LeaderIdAndEpoch& current_leader) {
    if (!topology_) topology_.emplace(snapshot_, connection_, config_);
    const BrokerNode* node = topology_->leader_node(partition);
    current_leader.leader_id = node != nullptr ? node->id : proto::BrokerId(-1);
    current_leader.leader_epoch = partition.leader_epoch;
    if (node != nullptr && std::ranges::count(nodes_, node) == 0) nodes_.push_back(node);
  }

  // Returns the NodeEndpoints field of the response.
  template <class NodeEndpoint>
  std::span<NodeEndpoint> endpoints(proto::Arena& arena) const {
    if (nodes_.empty()) return {};
    auto result = arena.array<NodeEndpoint>(nodes_.size());
    std::ranges::transform(nodes_, result.begin(), [](const BrokerNode* node) {
      return NodeEndpoint{node->id, node->host, node->port, node->rack};
    });
    return result;
  }

 private:
  const CatalogSnapshot& snapshot_;
  const ConnectionInfo& connection_;
  const BrokerConfig& config_;
  std::optional<Topology> topology_;
  std::vector<const BrokerNode*> nodes_;
};

}  // namespace pelton::broker
