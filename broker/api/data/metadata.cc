// Metadata: brokers, topics, partitions; creates topics that are asked for and not there.

#include "proto/messages/metadata.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/api/services/authorized_operations.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/control/controller/topic_changes.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"

namespace pelton::broker::metadata_api {
namespace {

using proto::ErrorCode;
using proto::MetadataRequest;
using proto::MetadataResponse;
using Asked = MetadataRequest::MetadataRequestTopic;
using Topic = MetadataResponse::MetadataResponseTopic;
using PartitionAnswer = MetadataResponse::MetadataResponsePartition;

constexpr int16_t kUnavailableReplicasFrom = 1;
constexpr int16_t kListenerErrorFrom = 6;
constexpr int16_t kTopicIdsFrom = 12;  // as what is asked for; answers carry them from 10 on

struct State {
  const MetadataRequest* asked = nullptr;
  TopicCreation creation;                // The missing topics that the client may create.
  std::vector<Topic> topics;             // The rows of the response.
};

bool asks_for_all(const MetadataRequest& asked, int16_t version) {
  return version == 0 ? asked.topics->empty() : !asked.topics.has_value();
}

// Whether topics are asked for by id: Apache Kafka then passes over those that are named.
bool asks_by_id(const MetadataRequest& asked, int16_t version) {
  return version >= kTopicIdsFrom && asked.topics &&
         std::ranges::any_of(*asked.topics, [](const Asked& topic) { return !topic.topic_id.is_zero(); });
}

// Topics that one request may create; clients ask again for what is still missing.
constexpr size_t kMaxCreated = 100;

class Answer {
 public:
  Answer(BrokerShard& here, Request& request, const CatalogSnapshot& catalog, State& state)
      : here_(here),
        request_(request),
        state_(state),
        catalog_(catalog),
        topics_(state.topics),
        topology_(catalog_, request.connection(), here.config) {}

  // Points into this object.
  MetadataResponse make() {
    MetadataResponse response;
    auto brokers = topology_.brokers();
    auto nodes = request_.arena().array<MetadataResponse::MetadataResponseBroker>(brokers.size());
    for (size_t i = 0; i < brokers.size(); ++i) {
      nodes[i] = {.node_id = brokers[i].id, .host = brokers[i].host, .port = brokers[i].port,
                  .rack = brokers[i].rack};
    }
    response.brokers = nodes;
    response.cluster_id = here_.log_dirs.cluster_id();
    response.controller_id = topology_.controller();
    response.topics = topics_;
    if (state_.asked->include_cluster_authorized_operations) {
      response.cluster_authorized_operations = authorized_cluster_operations(request_);
    }
    return response;
  }

  void add_requested() {
    std::set<std::string_view> names;
    std::set<Uuid> ids;
    bool by_id = asks_by_id(*state_.asked, request_.version());
    for (const Asked& topic : *state_.asked->topics) {
      if (by_id && topic.topic_id.is_zero()) continue;
      if (by_id ? ids.insert(topic.topic_id).second : names.insert(*topic.name).second) {
        by_id ? add_by_id(topic.topic_id) : add_by_name(*topic.name);
      }
    }
  }

  void add(const TopicInfo& topic) {
    Topic answer{.name = topic.name, .topic_id = topic.id, .is_internal = topic.internal};
    auto partitions = request_.arena().array<PartitionAnswer>(topic.partitions.size());
    for (size_t i = 0; i < partitions.size(); ++i) fill(topic.partitions[i], partitions[i]);
    answer.partitions = partitions;
    if (state_.asked->include_topic_authorized_operations) {
      answer.topic_authorized_operations =
          authorized_operations(request_, ResourceType::kTopic, topic.name);
    }
    topics_.push_back(answer);
  }

 private:
  void add_by_id(const Uuid& id) {
    const TopicInfo* topic = catalog_.find(id);
    if (topic != nullptr &&
        authorize(request_, Operation::kDescribe, ResourceType::kTopic, topic->name)) {
      return add(*topic);
    }
    ErrorCode error = topic == nullptr ? ErrorCode::kUnknownTopicId : ErrorCode::kTopicAuthorizationFailed;
    topics_.push_back({.error_code = proto::wire(error), .name = std::nullopt, .topic_id = id});
  }

  void add_by_name(std::string_view name) {
    if (!authorize(request_, Operation::kDescribe, ResourceType::kTopic, name)) {
      topics_.push_back({.error_code = proto::wire(ErrorCode::kTopicAuthorizationFailed), .name = name});
      return;
    }
    if (const TopicInfo* topic = catalog_.find(name)) return add(*topic);
    ErrorCode error = ErrorCode::kUnknownTopicOrPartition;
    if (auto refused = state_.creation.refused.find(name); refused != state_.creation.refused.end()) {
      error = refused->second;
    } else if (!check_topic_name(name).empty()) {
      error = ErrorCode::kInvalidTopicException;
    }
    topics_.push_back({.error_code = proto::wire(error), .name = name, .is_internal = is_internal_topic(name)});
    if (state_.asked->include_topic_authorized_operations && error != ErrorCode::kTopicAuthorizationFailed)
      topics_.back().topic_authorized_operations = authorized_operations(request_, ResourceType::kTopic, name);
  }

  ErrorCode leader_error(const PartitionInfo& info) const {
    const BrokerInfo* leader = here_.config.cluster.has_other_brokers() ? catalog_.find_broker(info.leader) : nullptr;
    bool lacks_listener = leader != nullptr && leader->listener(request_.connection().listener) == nullptr;
    return lacks_listener && request_.version() >= kListenerErrorFrom ? ErrorCode::kListenerNotFound
                                                                      : ErrorCode::kLeaderNotAvailable;
  }

  void fill(const PartitionInfo& info, PartitionAnswer& answer) {
    proto::BrokerId leader = topology_.leader(info);
    if (leader.value < 0) answer.error_code = proto::wire(leader_error(info));
    answer.partition_index = info.index;
    answer.leader_id = leader;
    answer.leader_epoch = info.leader_epoch;
    answer.replica_nodes = topology_.replicas(info, request_.arena());
    answer.isr_nodes = topology_.in_sync(info, request_.arena());
    answer.offline_replicas = topology_.offline(info, request_.arena());
    if (request_.version() >= kUnavailableReplicasFrom) return;
    answer.replica_nodes = only_listed(answer.replica_nodes);
    answer.isr_nodes = only_listed(answer.isr_nodes);
    bool complete = answer.replica_nodes.size() == info.replicas.size() && answer.isr_nodes.size() == info.isr.size();
    if (leader.value >= 0 && !complete) answer.error_code = proto::wire(ErrorCode::kReplicaNotAvailable);
  }

  // Omits the brokers that the response does not list. Other partitions may share `ids`, so it stays unchanged.
  std::span<proto::BrokerId> only_listed(std::span<proto::BrokerId> ids) {
    auto is_listed = [this](proto::BrokerId id) { return topology_.find(id.value) != nullptr; };
    auto count = static_cast<size_t>(std::ranges::count_if(ids, is_listed));
    if (count == ids.size()) return ids;
    auto listed = request_.arena().array<proto::BrokerId>(count);
    std::ranges::copy_if(ids, listed.begin(), is_listed);
    return listed;
  }

  BrokerShard& here_;
  Request& request_;
  const State& state_;
  const CatalogSnapshot& catalog_;
  std::vector<Topic>& topics_;
  Topology topology_;
};

// Builds the response for all topics from one snapshot, in steps of bounded size.
class AllTopics {
 public:
  AllTopics(BrokerShard& here, Request& request, State& state) : here_(here), request_(request), state_(state) {}

  void start() {
    if (here_.authorizer == nullptr && respond_from_cache()) return;
    request_.state = this;
    if (here_.catalog->topics().size() + here_.catalog->partition_count() <= kRowsPerStep) return begin();
    holds_connection_.emplace(request_);
    wait();
  }

 private:
  static constexpr size_t kRowsPerStep = 4'000;  // A row is a topic or a partition.

  template <void (AllTopics::*Step)()>
  void next_iteration() {
    request_.hop(request_.home(), [](BrokerShard&, Request& back) { (static_cast<AllTopics*>(back.state)->*Step)(); });
  }

  // The shard is busy with the other response for as long as this request waits.
  void wait() {
    if (here_.kept_metadata.is_building()) return next_iteration<&AllTopics::wait>();
    here_.kept_metadata.set_building(true);
    begin();
  }

  void begin() {
    catalog_ = here_.catalog;
    next_ = here_.authorizer == nullptr ? catalog_->topics().end() : catalog_->topics().begin();
    authorize_some();
  }

  // Permissions are checked for every request, so the cache never holds or serves the view of one user.
  void authorize_some() {
    for (size_t rows = 0; next_ != catalog_->topics().end(); ++next_, ++rows) {
      if (rows == kRowsPerStep) return next_iteration<&AllTopics::authorize_some>();
      hidden_.push_back(!authorize_quietly(request_, Operation::kDescribe, ResourceType::kTopic, next_->first));
      sees_all_ = sees_all_ && !hidden_.back();
    }
    if (respond_from_cache()) return;
    next_ = catalog_->topics().begin();
    if (sees_all_) state_.topics.reserve(catalog_->topics().size());
    add_some();
  }

  void add_some() {
    Answer answer(here_, request_, *catalog_, state_);
    for (size_t rows = 0; next_ != catalog_->topics().end(); ++next_, ++rows, ++position_) {
      if (rows >= kRowsPerStep) return next_iteration<&AllTopics::add_some>();
      if (!sees_all_ && hidden_[position_]) continue;
      answer.add(*next_->second);
      rows += next_->second->partitions.size();
    }
    respond(answer.make());
  }

  bool is_cacheable() const {
    const MetadataRequest& asked = *state_.asked;
    if (asked.include_cluster_authorized_operations || asked.include_topic_authorized_operations) return false;
    if (catalog_ != nullptr && catalog_ != here_.catalog) return false;
    return sees_all_ && request_.logged() == nullptr && request_.throttle_ms() == 0;
  }

  KeptMetadata::Asker asker() const {
    return {request_.version(), request_.connection().listener, request_.connection().dialled.to_string()};
  }

  bool respond_from_cache() {
    Bytes kept = is_cacheable() ? here_.kept_metadata.find(asker()) : Bytes();
    if (kept.empty()) return false;
    auto held = finish();
    request_.respond_encoded(kept);
    return true;
  }

  void respond(const MetadataResponse& response) {
    bool cacheable = is_cacheable();
    auto held = finish();
    if (cacheable) visit_errors(response, [&](int16_t) { cacheable = false; });
    if (!cacheable) return request_.respond(response);
    std::vector<uint8_t> body(response.size(request_.version()));
    proto::WireWriter out(body);
    response.encode(out, request_.version());
    KeptMetadata& cache = here_.kept_metadata;
    KeptMetadata::Asker key = asker();
    request_.respond_encoded(body);
    cache.keep(std::move(key), std::move(body));
  }

  // Returns what the response points into, so that it is released once the response is encoded and not when a slow
  // client has read it.
  std::pair<std::shared_ptr<const CatalogSnapshot>, std::vector<Topic>> finish() {
    if (holds_connection_) here_.kept_metadata.set_building(false);
    return {std::move(catalog_), std::move(state_.topics)};
  }

  BrokerShard& here_;
  Request& request_;
  State& state_;
  // It keeps the connection from starting further requests, whose responses the memory limits could not see yet.
  std::optional<LargeAnswer> holds_connection_;
  std::shared_ptr<const CatalogSnapshot> catalog_;
  TopicsByName::Iterator next_;
  size_t position_ = 0;       // The index of next_ while rows are added.
  std::vector<bool> hidden_;  // It has one element for each topic if there is an authorizer.
  bool sees_all_ = true;
};

void answer(BrokerShard& here, Request& request) {
  State& state = *static_cast<State*>(request.state);
  Answer requested(here, request, *here.catalog, state);
  requested.add_requested();
  MetadataResponse response = requested.make();
  std::vector<Topic> rows = std::move(state.topics);  // They are released as soon as the response is encoded.
  request.respond(response);
}

// Finds the missing topics to create. A topic that the client may not describe is never created.
void authorize_creation(const BrokerShard& here, const Request& request, State& state) {
  const MetadataRequest& asked = *state.asked;
  if (!here.config.auto_create_topics || !asked.allow_auto_topic_creation) return;
  if (asks_by_id(asked, request.version())) return;
  for (const Asked& topic : *asked.topics) {
    std::string_view name = *topic.name;
    if (here.catalog->find(name) != nullptr || state.creation.refused.contains(name)) continue;
    if (!authorize_quietly(request, Operation::kDescribe, ResourceType::kTopic, name)) continue;
    if (!authorize_quietly(request, Operation::kCreate, ResourceType::kCluster, kClusterResource) &&
        !authorize(request, Operation::kCreate, ResourceType::kTopic, name)) {
      state.creation.refused[name] = ErrorCode::kTopicAuthorizationFailed;
    } else if (name != kOffsetsTopic && (is_internal_topic(name) || name == kMetadataTopic)) {
      state.creation.refused[name] = ErrorCode::kUnknownTopicOrPartition;  // Only the broker itself creates it.
    } else if (state.creation.names.size() < kMaxCreated && check_topic_name(name).empty()) {
      state.creation.names.insert(name);
    }
  }
}

// Names are nullable from 10 on, but may be left out only where topics can be asked for by id.
bool valid(const MetadataRequest& asked, int16_t version) {
  if (!asked.topics) return true;
  return std::ranges::all_of(*asked.topics, [&](const Asked& topic) {
    bool by_id = !topic.topic_id.is_zero();
    return by_id ? version >= kTopicIdsFrom : topic.name.has_value();
  });
}

void refuse_all(Request& request, const MetadataRequest& asked) {
  std::vector<Topic> topics;
  for (const Asked& topic : *asked.topics) {
    topics.push_back({.error_code = static_cast<int16_t>(ErrorCode::kInvalidRequest),
                      .name = topic.name.value_or(""),
                      .topic_id = topic.topic_id});
  }
  MetadataResponse response;
  response.topics = topics;
  response.error_code = static_cast<int16_t>(ErrorCode::kInvalidRequest);
  request.respond(response);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  const MetadataRequest* asked = request.decode<MetadataRequest>();
  if (asked == nullptr) return;
  if (!valid(*asked, request.version())) return refuse_all(request, *asked);
  State& state = request.make_state<State>();
  state.asked = asked;
  request.state = &state;
  if (asks_for_all(*asked, request.version())) return request.make_state<AllTopics>(here, request, state).start();
  authorize_creation(here, request, state);
  if (state.creation.names.empty()) return answer(here, request);
  // If a topic is still unknown in the response, the client asks again.
  here.services->controller.create_topics(request, state.creation, answer);
}

}  // namespace pelton::broker::metadata_api
