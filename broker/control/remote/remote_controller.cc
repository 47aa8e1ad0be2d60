#include "broker/control/remote/remote_controller.h"

#include <algorithm>
#include <span>
#include <string_view>

#include "broker/control/controller/internal_topics.h"
#include "broker/control/controller/requested_topic.h"
#include "broker/control/forward/forward_request.h"
#include "broker/control/remote/forwarded.h"
#include "broker/network/peer/peer_shard.h"
#include "proto/messages/assign_replicas_to_dirs.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

using Assign = proto::AssignReplicasToDirsRequest;
using Assigned = proto::AssignReplicasToDirsResponse;

// Appends the next element of `unused` to `row`, which is empty or ends right before it.
template <class T>
T& grow(std::span<T>& row, std::span<T>& unused) {
  row = {unused.data() - row.size(), row.size() + 1};
  unused = unused.subspan(1);
  return row.back();
}

void build_assignments(const BrokerShard& here, std::span<const DirectoryAssignment> sorted, Assign& request,
                       proto::Arena& arena) {
  request.broker_id = proto::BrokerId(here.config.node_id);
  request.broker_epoch = here.broker_epoch;
  auto directories = arena.array<Assign::DirectoryData>(sorted.size());
  auto topics = arena.array<Assign::TopicData>(sorted.size());
  auto partitions = arena.array<Assign::PartitionData>(sorted.size());
  for (const auto& [directory, replica] : sorted) {
    if (request.directories.empty() || request.directories.back().id != directory) {
      grow(request.directories, directories).id = directory;
    }
    auto& row = request.directories.back().topics;
    if (row.empty() || row.back().topic_id != replica.topic_id) grow(row, topics).topic_id = replica.topic_id;
    grow(row.back().partitions, partitions).partition_index = replica.index;
  }
}

NewTopic automatic_topic(std::string_view name, const BrokerConfig& config) {
  if (auto internal = internal_topic(name, config)) return std::move(*internal);
  NewTopic topic{.name = std::string(name)};
  // As in Apache Kafka, the controller's defaults apply unless the broker sets these keys.
  if (config.layers.from_files.contains("num.partitions")) topic.partitions = config.num_partitions;
  topic.replication_factor = static_cast<int16_t>(std::min(config.cluster.default_replication_factor, INT16_MAX));
  return topic;
}

proto::CreateTopicsRequest::CreatableTopic creatable_topic(const NewTopic& topic, proto::Arena& arena) {
  auto configs = arena.array<proto::CreateTopicsRequest::CreatableTopicConfig>(topic.configs.size());
  for (size_t i = 0; i < configs.size(); ++i) {
    const auto& [key, value] = topic.configs[i];
    configs[i] = {arena.copy(std::string_view(key)), arena.copy(std::string_view(*value))};
  }
  return {.name = arena.copy(std::string_view(topic.name)),
          .num_partitions = topic.partitions,
          .replication_factor = topic.replication_factor,
          .configs = configs};
}

}  // namespace

RemoteController::RemoteController(BrokerShard& here, PeerShard& peers)
    : here_(here), peers_(peers), forwarder_(here, peers) {
  if (here.shard.id() == kCatalogShard) producer_ids_.emplace(here, peers);
}

void RemoteController::submit(Request& request) {
  request.begin_wait({WaitCause::kController});
  forwarded_api::submit(forwarder_, request);
}

void RemoteController::keep_order(Request& request) { hold_connection(request); }

std::pair<int16_t, int16_t> RemoteController::versions(proto::ApiKey key) const {
  const PeerShard::VersionRange range = peers_.controller_versions(key);
  return {range.min, range.max};
}

void RemoteController::create_topics(Request& request, TopicCreation& topics, Request::Continue next) {
  proto::Arena arena(SIZE_MAX);
  std::vector<proto::CreateTopicsRequest::CreatableTopic> creatable;
  for (std::string_view name : topics.names) {
    NewTopic topic = automatic_topic(name, here_.config);
    apply_settings(topics, topic);
    creatable.push_back(creatable_topic(topic, arena));
  }
  std::optional<ForwardedClient> client;
  if (topics.for_client) client = client_of(request);
  forwarder_.create_topics(std::move(creatable), std::move(client), topics.on_failure);
  next(here_, request);
}

void RemoteController::create_own_topic(OwnTopic topic) {
  proto::Arena arena(proto::Arena::limit_for(0));
  NewTopic wanted = automatic_topic(topic.name, here_.config);
  wanted.configs.insert(wanted.configs.end(), topic.configs.begin(), topic.configs.end());
  forwarder_.create_topics({creatable_topic(wanted, arena)}, std::nullopt);
}

void RemoteController::assign_directories(std::vector<DirectoryAssignment> assignments, std::function<void()> done) {
  if (!assigner_) assigner_.emplace(peers_, Peer::kActiveController, here_.config.cluster.session_timeout_ms);
  assignments_ = std::move(assignments);
  std::ranges::sort(assignments_);
  assigner_->call<Assign, Assigned>(
      [this, period = peers_.controller_contact().period()](Assign& request, proto::Arena& arena, int16_t /*version*/) {
        // The request may have waited for its connection. The caller decides again, with the next controller's
        // metadata.
        if (period == 0 || period != peers_.controller_contact().period()) assignments_.clear();
        build_assignments(here_, assignments_, request, arena);
      },
      [this, then = std::move(done)](PeerResult<Assigned>& result) {
        const int16_t before = std::exchange(last_assignment_error_, result.message.error_code);
        if (last_assignment_error_ != 0 && last_assignment_error_ != before) {
          log_warn("The controller has rejected AssignReplicasToDirs with error code {}; retrying",
                   last_assignment_error_);
        }
        then();
      });
}

}  // namespace pelton::broker
