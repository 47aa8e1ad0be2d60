#include "broker/core/metadata/topology.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/common/connection_info.h"
#include "proto/wire/arena.h"

namespace pelton::broker {
namespace {

// A client that came over IPv4 to a dual stack socket dialled the IPv4 address.
std::string_view default_host(const ConnectionInfo& connection) {
  if (!connection.advertised_name.empty()) return connection.advertised_name;
  constexpr std::string_view kMapped = "::ffff:";
  std::string_view host = connection.dialled.host;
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
                                                          : default_host(connection);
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

std::optional<BrokerNode> registered_node(const BrokerInfo& broker, std::string_view listener) {
  const BrokerListener* found = broker.listener(listener);
  if (found == nullptr) return std::nullopt;
  BrokerNode node{.id = proto::BrokerId(broker.id), .host = found->host, .port = found->port};
  if (broker.rack) node.rack = *broker.rack;
  return node;
}

Topology::Topology(const CatalogSnapshot& snapshot, const ConnectionInfo& connection,
                   const BrokerConfig& config)
    : snapshot_(snapshot),
      node_id_(config.node_id),
      cluster_(config.cluster.has_other_brokers()),
      self_(make_node(connection, config)),
      nodes_(&self_, 1) {
  if (cluster_) {
    listed_.reserve(snapshot.brokers()->size());
    for (const auto& [id, broker] : *snapshot.brokers()) {
      if (auto node = registered_node(broker, connection.listener); node && !broker.fenced) listed_.push_back(*node);
    }
    nodes_ = listed_;
    return;
  }
  if (!connection.direct()) return;
  for (int shard = 0; shard < config.shards; ++shard) {
    BrokerNode& node = listed_.emplace_back(self_);
    node.id = shown_id(connection, config, static_cast<ShardId>(shard));
    node.port += shard;
  }
  nodes_ = listed_;
}

const BrokerNode* Topology::find(int32_t id) const {
  auto found = std::ranges::lower_bound(nodes_, id, {}, [](const BrokerNode& node) { return node.id.value; });
  return found != nodes_.end() && found->id.value == id ? &*found : nullptr;
}

proto::BrokerId Topology::controller() const {
  if (cluster_ && find(node_id_) != nullptr) return self_.id;
  return nodes_.empty() ? proto::BrokerId(-1) : nodes_.front().id;
}

const BrokerNode* Topology::coordinator(std::string_view internal_topic, int32_t partition) const {
  const PartitionInfo* info = snapshot_.find_partition(internal_topic, partition);
  return info != nullptr ? leader_node(*info) : nullptr;
}

bool Topology::is_online(const PartitionInfo& partition, size_t replica) const {
  int32_t id = partition.replicas[replica];
  // A single node leads every partition that it can.
  if (!cluster_) return id == node_id_ && partition.leader >= 0;
  if (find(id) == nullptr) return false;
  Uuid directory = id == node_id_ ? partition.directory : Uuid{};
  if (partition.extra != nullptr && replica < partition.extra->directories.size()) {
    directory = partition.extra->directories[replica];
  }
  if (directory == kLostDirectoryId) return false;
  const std::vector<Uuid>& online = snapshot_.find_broker(id)->directories;
  return is_unassigned_directory(directory) || online.empty() || std::ranges::count(online, directory) > 0;
}

std::span<proto::BrokerId> Topology::offline(const PartitionInfo& partition, proto::Arena& arena) const {
  std::span<proto::BrokerId> ids;
  size_t count = 0;
  for (size_t i = 0; i < partition.replicas.size(); ++i) {
    if (is_online(partition, i)) continue;
    if (ids.empty()) ids = arena.array<proto::BrokerId>(partition.replicas.size() - i);
    ids[count++] = partition.replicas[i] == node_id_ ? node_of(partition).id : proto::BrokerId(partition.replicas[i]);
  }
  return ids.first(count);
}

}  // namespace pelton::broker
