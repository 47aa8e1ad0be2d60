// Topology: the cluster as the clients of one listener see it. The only source of broker ids, leaders,
// coordinators and addresses in answers; ids that only a listener shows are never persisted, and what clients of it
// call a broker by them is translated here. On a direct listener every shard is a broker. In a cluster, the brokers
// are the registered ones that are not fenced and have a listener of this name.
//
// A view for one answer: it points into the snapshot, the connection and the configuration. Partitions in a row with
// the same replicas share one list in the answer's arena.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/snapshot.h"
#include "proto/wire/arena.h"
#include "proto/wire/types.h"

namespace pelton::broker {

struct ConnectionInfo;

// Under which id clients of the listener know the shard.
proto::BrokerId shown_id(const ConnectionInfo& connection, const BrokerConfig& config, ShardId shard);
// The id under which the broker is persisted that clients of the listener call `id`.
int32_t persisted_id(const ConnectionInfo& connection, const BrokerConfig& config, int32_t id);
// The same of a resource's name: a number, or anything.
std::string_view persisted_name(const ConnectionInfo& connection, const BrokerConfig& config, std::string_view name,
                                proto::Arena& arena);

struct BrokerNode {
  proto::BrokerId id;
  std::string_view host;
  int32_t port = 0;
  std::optional<std::string_view> rack;
};

// Returns nothing if the broker has no listener of this name.
std::optional<BrokerNode> registered_node(const BrokerInfo& broker, std::string_view listener);

class Topology {
 public:
  Topology(const CatalogSnapshot& snapshot, const ConnectionInfo& connection,
           const BrokerConfig& config);
  Topology(const Topology&) = delete;

  std::span<const BrokerNode> brokers() const { return nodes_; }
  // Every broker of a cluster forwards admin requests, so each names itself unless it is fenced.
  proto::BrokerId controller() const;
  // Who coordinates the group or transaction whose state is in this partition of an internal topic.
  // nullptr: the topic or its leader is not there.
  const BrokerNode* coordinator(std::string_view internal_topic, int32_t partition) const;

  // -1: no leader is available.
  proto::BrokerId leader(const PartitionInfo& partition) const {
    const BrokerNode* node = leader_node(partition);
    return node != nullptr ? node->id : proto::BrokerId(-1);
  }
  // Returns null if no leader is available.
  const BrokerNode* leader_node(const PartitionInfo& partition) const {
    if (cluster_) return find(partition.leader);
    return partition.leader == node_id_ ? &node_of(partition) : nullptr;
  }
  // Returns null if the broker is not among brokers().
  const BrokerNode* find(int32_t id) const;
  std::span<proto::BrokerId> replicas(const PartitionInfo& partition, proto::Arena& arena) {
    return ids(partition, partition.replicas, arena);
  }
  std::span<proto::BrokerId> in_sync(const PartitionInfo& partition, proto::Arena& arena) {
    return ids(partition, partition.isr, arena);
  }
  // Replicas on brokers, or in log directories, that are not there.
  std::span<proto::BrokerId> offline(const PartitionInfo& partition, proto::Arena& arena) const;
  std::span<proto::BrokerId> ids(const PartitionInfo& partition, const std::vector<int32_t>& brokers,
                                 proto::Arena& arena) {
    auto shown = [this, own = node_of(partition).id](int32_t id) { return id == node_id_ ? own : proto::BrokerId(id); };
    if (std::ranges::equal(last_ids_, brokers, {}, {}, shown)) return last_ids_;
    last_ids_ = arena.array<proto::BrokerId>(brokers.size());
    std::ranges::transform(brokers, last_ids_.begin(), shown);
    return last_ids_;
  }

 private:
  // Returns this broker as the owner of the partition.
  const BrokerNode& node_of(const PartitionInfo& partition) const {
    return cluster_ || listed_.empty() ? self_ : listed_[partition.shard];
  }
  bool is_online(const PartitionInfo& partition, size_t replica) const;

  const CatalogSnapshot& snapshot_;
  int32_t node_id_;
  bool cluster_;
  BrokerNode self_;                 // of a listener that is not direct
  std::vector<BrokerNode> listed_;  // The shards of a direct listener or the brokers of a cluster, sorted by id.
  std::span<const BrokerNode> nodes_;  // either
  std::span<proto::BrokerId> last_ids_;
};

inline Topology topology(const CatalogSnapshot& snapshot, const ConnectionInfo& connection,
                         const BrokerConfig& config) {
  return Topology(snapshot, connection, config);
}

}  // namespace pelton::broker
