// Metadata: brokers, topics, partitions; creates topics that are asked for and not there.

#include "proto/messages/metadata.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "broker/controller/internal_topics.h"
#include "broker/controller/metadata_log.h"
#include "broker/controller/topic_changes.h"
#include "broker/controller/writer.h"
#include "broker/handlers/authorized_operations.h"
#include "broker/handlers/handlers.h"
#include "broker/metadata/topology.h"
#include "broker/quota/mutation_quota.h"
#include "broker/request/request.h"
#include "broker/shard/broker_shard.h"

namespace pelton::broker::metadata_api {
namespace {

using proto::ErrorCode;
using proto::MetadataRequest;
using proto::MetadataResponse;
using Asked = MetadataRequest::MetadataRequestTopic;
using Topic = MetadataResponse::MetadataResponseTopic;
using PartitionAnswer = MetadataResponse::MetadataResponsePartition;

constexpr int16_t kTopicIdsFrom = 12;  // as what is asked for; answers carry them from 10 on

struct State {
  const MetadataRequest* asked = nullptr;
  // Why a topic could not be created; kNone is never in it.
  std::map<std::string_view, ErrorCode> refused;
  std::set<std::string_view> creatable;  // The missing topics that the client may create.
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

class AutoCreate final : public CatalogChange {
 public:
  AutoCreate(BrokerShard& here, Request& request, State& state, Request::Continue next)
      : here_(here), request_(request), state_(state), next_(next) {}

  void plan(const CatalogReplay& catalog, MetadataRecords& records) override {
    for (std::string_view name : state_.creatable) {
      if (catalog.find(name) != nullptr) continue;
      if (ErrorCode error = plan_one(catalog, name, records); error != ErrorCode::kNone) state_.refused[name] = error;
    }
  }
  void done(ErrorCode) override { request_.hop(request_.home(), next_); }

 private:
  ErrorCode plan_one(const CatalogReplay& catalog, std::string_view name, MetadataRecords& records) {
    NewTopic topic;
    topic.name = name;
    if (name == kOffsetsTopic) {
      topic = internal_topic(name, here_.config);
    } else if (is_internal_topic(name) || name == kMetadataTopic) {
      return ErrorCode::kUnknownTopicOrPartition;  // only the broker itself makes it
    }
    MetadataRecords discarded;
    TopicOutcome outcome = plan_create_topic(catalog, here_.config, replica_home(here_), topic,
                                             random_uuid(here_.shard.io()),
                                             quota::rejects_mutations(here_, request_) ? discarded : records);
    if (outcome.error != ErrorCode::kNone) return outcome.error;
    // Metadata has no error for an exceeded quota. The topic stays unknown, and the client retries.
    bool admitted = quota::admit_mutations(here_, request_, outcome.added_partitions);
    return admitted ? ErrorCode::kNone : ErrorCode::kUnknownTopicOrPartition;
  }

  BrokerShard& here_;
  Request& request_;
  State& state_;
  Request::Continue next_;
};

class Answer {
 public:
  Answer(BrokerShard& here, Request& request, const State& state)
      : here_(here),
        request_(request),
        state_(state),
        catalog_(*here.catalog),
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
    fill_topics();
    response.topics = topics_;
    if (state_.asked->include_cluster_authorized_operations) {
      response.cluster_authorized_operations = authorized_cluster_operations(request_);
    }
    return response;
  }

 private:
  void fill_topics() {
    if (asks_for_all(*state_.asked, request_.version())) {
      for (const auto& [name, topic] : catalog_.topics()) {
        if (authorize_quietly(request_, Operation::kDescribe, ResourceType::kTopic, name)) add(*topic);
      }
      return;
    }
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
    if (auto refused = state_.refused.find(name); refused != state_.refused.end()) {
      error = refused->second;
    } else if (!check_topic_name(name).empty()) {
      error = ErrorCode::kInvalidTopicException;
    }
    topics_.push_back({.error_code = proto::wire(error), .name = name, .is_internal = is_internal_topic(name)});
    if (state_.asked->include_topic_authorized_operations && error != ErrorCode::kTopicAuthorizationFailed)
      topics_.back().topic_authorized_operations = authorized_operations(request_, ResourceType::kTopic, name);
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

  void fill(const PartitionInfo& info, PartitionAnswer& answer) {
    proto::BrokerId leader = topology_.leader(info);
    if (leader.value < 0) answer.error_code = static_cast<int16_t>(ErrorCode::kLeaderNotAvailable);
    answer.partition_index = info.index;
    answer.leader_id = leader;
    answer.leader_epoch = info.leader_epoch;
    answer.replica_nodes = topology_.replicas(info, request_.arena());
    answer.isr_nodes = topology_.in_sync(info, request_.arena());
    answer.offline_replicas = topology_.offline(info, request_.arena());
  }

  BrokerShard& here_;
  Request& request_;
  const State& state_;
  const CatalogSnapshot& catalog_;
  Topology topology_;
  std::vector<Topic> topics_;
};

// Returns whether the response has all topics and nothing that is specific to this client. Only such a response is
// cached, and the permissions are checked for every request, so the cache never holds or serves a user's own view.
bool is_common(const BrokerShard& here, const Request& request, const MetadataRequest& asked) {
  if (!asks_for_all(asked, request.version()) || request.logged() != nullptr || request.throttle_ms() > 0) return false;
  if (asked.include_cluster_authorized_operations || asked.include_topic_authorized_operations) return false;
  if (here.authorizer == nullptr) return true;
  return std::ranges::all_of(here.catalog->topics(), [&](const auto& named) {
    return authorize_quietly(request, Operation::kDescribe, ResourceType::kTopic, named.first);
  });
}

void answer_common(BrokerShard& here, Request& request, const State& state) {
  const ConnectionInfo& connection = request.connection();
  KeptMetadata::Asker asker{request.version(), connection.listener, connection.dialled.to_string()};
  if (Bytes kept = here.kept_metadata.find(asker); !kept.empty()) return request.respond_encoded(kept);
  Answer made(here, request, state);
  MetadataResponse response = made.make();
  bool has_errors = false;
  visit_errors(response, [&](int16_t) { has_errors = true; });
  if (has_errors) return request.respond(response);
  std::vector<uint8_t> body(response.size(asker.version));
  proto::WireWriter out(body);
  response.encode(out, asker.version);
  request.respond_encoded(body);
  here.kept_metadata.keep(std::move(asker), std::move(body));
}

void answer(BrokerShard& here, Request& request) {
  const State& state = *static_cast<State*>(request.state);
  if (is_common(here, request, *state.asked)) return answer_common(here, request, state);
  request.respond(Answer(here, request, state).make());
}

void create_missing(BrokerShard& here, Request& request) {
  auto& state = *static_cast<State*>(request.state);
  auto change = std::make_unique<AutoCreate>(here, request, state, answer);
  if (auto left = here.catalog_writer->submit(std::move(change))) request.hop(request.home(), answer);
}

// Finds the missing topics to create. A topic that the client may not describe is never created.
void authorize_creation(const BrokerShard& here, const Request& request, State& state) {
  const MetadataRequest& asked = *state.asked;
  if (!here.config.auto_create_topics || !asked.allow_auto_topic_creation) return;
  if (asks_for_all(asked, request.version()) || asks_by_id(asked, request.version())) return;
  for (const Asked& topic : *asked.topics) {
    std::string_view name = *topic.name;
    if (here.catalog->find(name) != nullptr || state.refused.contains(name)) continue;
    if (!authorize_quietly(request, Operation::kDescribe, ResourceType::kTopic, name)) continue;
    if (!authorize_quietly(request, Operation::kCreate, ResourceType::kCluster, kClusterResource) &&
        !authorize(request, Operation::kCreate, ResourceType::kTopic, name)) {
      state.refused[name] = ErrorCode::kTopicAuthorizationFailed;
    } else if (state.creatable.size() < kMaxCreated && check_topic_name(name).empty()) {
      state.creatable.insert(name);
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
  authorize_creation(here, request, state);
  if (!state.creatable.empty()) return request.hop(kCatalogShard, create_missing);
  answer(here, request);
}

}  // namespace pelton::broker::metadata_api
