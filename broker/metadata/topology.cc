#include "broker/metadata/topology.h"

#include <algorithm>
#include <charconv>
#include <ranges>
#include <string>
#include <vector>

#include "broker/common/connection_info.h"
#include "proto/wire/arena.h"

namespace pelton::broker {
namespace {

// A client that came over IPv4 to a dual stack socket dialled the IPv4 address.
std::string_view dialled_host(const SocketAddress& address) {
  constexpr std::string_view kMapped = "::ffff:";
  std::string_view host = address.host;
  return host.starts_with(kMapped) ? host.substr(kMapped.size()) : host;
}

BrokerNode make_node(const ConnectionInfo& connection, const BrokerConfig& config) {
  BrokerNode node;
  node.id = proto::BrokerId(config.node_id);
  if (!config.rack.empty()) node.rack = config.rack;
  const auto& listeners = connection.controller ? config.controller_listeners : config.listeners;
  auto listener = std::ranges::find(listeners, connection.listener, &ListenerConfig::name);
  bool known = listener != listeners.end();
  node.host = known && !listener->advertised_host.empty() ? std::string_view(listener->advertised_host)
                                                          : dialled_host(connection.dialled);
  // Of a direct listener's shards, the first.
  uint16_t own = connection.direct() && known ? listener->bind.port : connection.dialled.port;
  node.port = known && listener->advertised_port != 0 ? listener->advertised_port : own;
  return node;
}

}  // namespace

proto::BrokerId shown_id(const ConnectionInfo& connection, const BrokerConfig& config, ShardId shard) {
  return proto::BrokerId(connection.direct() ? connection.first_broker_id + shard : config.node_id);
}

int32_t persisted_id(const ConnectionInfo& connection, const BrokerConfig& config, int32_t id) {
  bool shard = connection.direct() && id >= connection.first_broker_id &&
               id - connection.first_broker_id < config.shards;
  return shard ? config.node_id : id;
}

std::string_view persisted_name(const ConnectionInfo& connection, const BrokerConfig& config, std::string_view name,
                                proto::Arena& arena) {
  int32_t id = -1;
  std::from_chars(name.data(), name.data() + name.size(), id);
  if (name != std::to_string(id)) return name;
  int32_t persisted = persisted_id(connection, config, id);
  return persisted == id ? name : arena.copy(std::string_view(std::to_string(persisted)));
}

Topology::Topology(const CatalogSnapshot& snapshot, const ConnectionInfo& connection,
                   const BrokerConfig& config)
    : snapshot_(snapshot), node_id_(config.node_id), self_(make_node(connection, config)), nodes_(&self_, 1) {
  if (!connection.direct()) return;
  for (int shard = 0; shard < config.shards; ++shard) {
    BrokerNode& node = shards_.emplace_back(self_);
    node.id = shown_id(connection, config, static_cast<ShardId>(shard));
    node.port += shard;
  }
  nodes_ = shards_;
}

const BrokerNode* Topology::coordinator(std::string_view internal_topic, int32_t partition) const {
  const PartitionInfo* info = snapshot_.find_partition(internal_topic, partition);
  return info != nullptr && info->leader == node_id_ ? &node_of(*info) : nullptr;
}

std::span<proto::BrokerId> Topology::offline(const PartitionInfo& partition, proto::Arena& arena) const {
  // This node leads all it can.
  auto missing = [&](int32_t id) { return id != node_id_ || partition.leader < 0; };
  if (std::ranges::none_of(partition.replicas, missing)) return {};
  auto ids = arena.array<proto::BrokerId>(static_cast<size_t>(std::ranges::count_if(partition.replicas, missing)));
  std::ranges::transform(partition.replicas | std::views::filter(missing), ids.begin(), [&](int32_t id) {
    return id == node_id_ ? node_of(partition).id : proto::BrokerId(id);
  });
  return ids;
}

}  // namespace pelton::broker
