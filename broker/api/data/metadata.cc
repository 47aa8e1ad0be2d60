// Metadata: brokers, topics, partitions; creates topics that are asked for and not there.

#include "proto/messages/metadata.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_set.hpp>

#include "broker/api/services/authorized_operations.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/control/controller/topic_changes.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/request/passes.h"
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

// What the response points into. It is released once the response is encoded, and not when a slow client has read it.
struct Rows {
  std::shared_ptr<const CatalogSnapshot> catalog;  // All steps use this snapshot.
  std::vector<Topic> topics;
  std::vector<const TopicInfo*> sources;  // There is one for each row. It is null if the row has an error.
  size_t partitions = 0;
  bool has_partition_errors = false;
  // These find the topics that the request names twice.
  boost::unordered_flat_set<std::string_view, std::hash<std::string_view>> names;
  std::set<Uuid> ids;
};

class AllTopics;

struct State {
  const MetadataRequest* asked = nullptr;
  bool by_id = false;
  std::set<std::string_view> missing;  // The client may create these topics.
  TopicCreation creation;
  Passes::Position position;
  Rows rows;
  AllTopics* all = nullptr;  // It is null if the request names its topics.
};

State& state_of(const Request& request) { return *static_cast<State*>(request.state); }

bool asks_for_all(const MetadataRequest& asked, int16_t version) {
  return version == 0 ? asked.topics->empty() : !asked.topics.has_value();
}

// Whether topics are asked for by id: Apache Kafka then passes over those that are named.
bool asks_by_id(const MetadataRequest& asked, int16_t version) {
  return version >= kTopicIdsFrom && asked.topics &&
         std::ranges::any_of(*asked.topics, [](const Asked& topic) { return !topic.topic_id.is_zero(); });
}

// Topics that one request may create; clients ask again for what is still missing.
constexpr size_t kMaxCreated = 1000;
// The topics are created in steps of this size, so that other changes of the metadata can run between them.
constexpr size_t kCreatedAtOnce = 100;

void add_row(Rows& rows, const Topic& row, const TopicInfo* source = nullptr) {
  rows.topics.push_back(row);
  rows.sources.push_back(source);
}

void add_topic(Request& request, const TopicInfo& topic) {
  State& state = state_of(request);
  Topic row{.name = topic.name, .topic_id = topic.id, .is_internal = topic.internal};
  if (state.asked->include_topic_authorized_operations)
    row.topic_authorized_operations = authorized_operations(request, ResourceType::kTopic, topic.name);
  add_row(state.rows, row, &topic);
  state.rows.partitions += topic.partitions.size();
}

void add_by_id(Request& request, const Uuid& id) {
  Rows& rows = state_of(request).rows;
  const TopicInfo* topic = rows.catalog->find(id);
  if (topic != nullptr && authorize(request, Operation::kDescribe, ResourceType::kTopic, topic->name))
    return add_topic(request, *topic);
  ErrorCode error = topic == nullptr ? ErrorCode::kUnknownTopicId : ErrorCode::kTopicAuthorizationFailed;
  add_row(rows, {.error_code = proto::wire(error), .name = std::nullopt, .topic_id = id});
}

void add_by_name(Request& request, std::string_view name) {
  State& state = state_of(request);
  if (!authorize(request, Operation::kDescribe, ResourceType::kTopic, name))
    return add_row(state.rows, {.error_code = proto::wire(ErrorCode::kTopicAuthorizationFailed), .name = name});
  if (const TopicInfo* topic = state.rows.catalog->find(name)) return add_topic(request, *topic);
  ErrorCode error = ErrorCode::kUnknownTopicOrPartition;
  if (auto refused = state.creation.refused.find(name); refused != state.creation.refused.end()) {
    error = refused->second;
  } else if (!check_topic_name(name).empty()) {
    error = ErrorCode::kInvalidTopicException;
  }
  Topic row{.error_code = proto::wire(error), .name = name, .is_internal = is_internal_topic(name)};
  if (state.asked->include_topic_authorized_operations && error != ErrorCode::kTopicAuthorizationFailed)
    row.topic_authorized_operations = authorized_operations(request, ResourceType::kTopic, name);
  add_row(state.rows, row);
}

// Describes brokers and partitions. It lives for one step, because its Topology points into the configuration.
class Answer {
 public:
  Answer(BrokerShard& here, Request& request)
      : here_(here),
        request_(request),
        rows_(state_of(request).rows),
        catalog_(*rows_.catalog),
        topology_(catalog_, request.connection(), here.config) {}

  void add_partitions(Passes& passes) {
    const auto enter = [&](size_t topic) {
      const size_t count = rows_.sources[topic] == nullptr ? 0 : rows_.sources[topic]->partitions.size();
      rows_.topics[topic].partitions = request_.reserve_states<PartitionAnswer>(count);
      return count;
    };
    passes.nested(rows_.topics.size(), enter, [&](size_t topic, size_t index, size_t) {
      PartitionAnswer& row = *std::construct_at(&rows_.topics[topic].partitions[index]);
      fill(rows_.sources[topic]->partitions[index], row);
      if (row.error_code != 0) rows_.has_partition_errors = true;
    });
  }

  MetadataResponse make() {
    proto::Arena& arena = request_.arena();
    MetadataResponse response;
    auto brokers = topology_.brokers();
    response.brokers = arena.array<MetadataResponse::MetadataResponseBroker>(brokers.size());
    for (size_t i = 0; i < brokers.size(); ++i) {
      response.brokers[i] = {.node_id = brokers[i].id, .host = arena.copy(brokers[i].host), .port = brokers[i].port};
      if (brokers[i].rack) response.brokers[i].rack = arena.copy(*brokers[i].rack);
    }
    response.cluster_id = here_.log_dirs.cluster_id();
    response.controller_id = topology_.controller();
    response.topics = rows_.topics;
    if (state_of(request_).asked->include_cluster_authorized_operations) {
      response.cluster_authorized_operations = authorized_cluster_operations(request_);
    }
    return response;
  }

 private:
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
  Rows& rows_;
  const CatalogSnapshot& catalog_;
  Topology topology_;
};

// The rows of the topics exist already.
void respond(BrokerShard& here, Request& request) {
  State& state = state_of(request);
  Answer answer(here, request);
  Passes passes(request, state.position, state.rows.topics.size() + state.rows.partitions);
  answer.add_partitions(passes);
  if (!passes.finish()) return request.continue_later(&respond);
  request.respond_large(answer.make());
}

// Builds the response for all topics, or takes it from the shard's cache.
class AllTopics {
 public:
  AllTopics(BrokerShard& here, Request& request)
      : here_(here), request_(request), state_(state_of(request)), rows_(state_.rows) {}

  void start() {
    state_.all = this;
    if (here_.authorizer == nullptr && respond_from_cache()) return;
    if (here_.catalog->topics().size() + here_.catalog->partition_count() <= kMaxUnqueuedRows) return begin();
    holds_connection_.emplace(request_);
    wait();
  }

 private:
  // A shard builds one larger response at a time, which bounds the memory. A row is a topic or a partition.
  static constexpr size_t kMaxUnqueuedRows = 4'000;
  static constexpr uint64_t kPollNs = 1'000'000;

  template <void (AllTopics::*Step)()>
  static void run(BrokerShard&, Request& request) {
    (state_of(request).all->*Step)();
  }

  // The other response is being built or encoded for as long as this request waits.
  void wait() {
    if (here_.kept_metadata.is_building()) return here_.start_timer(poll_, kPollNs);
    here_.kept_metadata.set_building(true);
    begin();
  }

  void begin() {
    rows_.catalog = here_.catalog;
    next_ = rows_.catalog->topics().begin();
    request_.when_encoded(&run<&AllTopics::on_encoded>);
    authorize_topics();
  }

  // Permissions are checked for every request, so the cache never holds or serves the view of one user.
  void authorize_topics() {
    const size_t count = here_.authorizer == nullptr ? 0 : rows_.catalog->topics().size();
    Passes passes(request_, state_.position, count);
    passes.repeat(count, [&](size_t) {
      hidden_.push_back(!authorize_quietly(request_, Operation::kDescribe, ResourceType::kTopic, next_->first));
      sees_all_ = sees_all_ && !hidden_.back();
      ++next_;
    });
    if (!passes.finish()) return request_.continue_later(&run<&AllTopics::authorize_topics>);
    if (respond_from_cache()) return;
    next_ = rows_.catalog->topics().begin();
    if (sees_all_) rows_.topics.reserve(rows_.catalog->topics().size());
    add_topics();
  }

  void add_topics() {
    const size_t count = rows_.catalog->topics().size();
    Passes passes(request_, state_.position, count);
    passes.repeat(count, [&](size_t index) {
      if (sees_all_ || !hidden_[index]) add_topic(request_, *next_->second);
      ++next_;
    });
    if (!passes.finish()) return request_.continue_later(&run<&AllTopics::add_topics>);
    respond(here_, request_);
  }

  bool is_cacheable() const {
    const MetadataRequest& asked = *state_.asked;
    if (asked.include_cluster_authorized_operations || asked.include_topic_authorized_operations) return false;
    if (rows_.catalog != nullptr && rows_.catalog != here_.catalog) return false;
    return sees_all_ && request_.logged() == nullptr && request_.throttle_ms() == 0;
  }

  KeptMetadata::Asker asker() const {
    const ConnectionInfo& connection = request_.connection();
    return {request_.version(), connection.listener, connection.dialled.to_string(), connection.advertised_name};
  }

  bool respond_from_cache() {
    Bytes kept = is_cacheable() ? here_.kept_metadata.find(asker()) : Bytes();
    if (kept.empty()) return false;
    request_.respond_encoded(kept);
    return true;
  }

  void on_encoded() {
    KeptMetadata& cache = here_.kept_metadata;
    const size_t head = proto::response_header_size(static_cast<int16_t>(request_.api_key()), request_.version());
    const Bytes body = request_.reply().bytes().subspan(proto::kFrameSizeBytes + head);
    if (is_cacheable() && !rows_.has_partition_errors && body.size() <= KeptMetadata::kMostBytes &&
        cache.find(asker()).empty())
      cache.keep(asker(), {body.begin(), body.end()});
    if (holds_connection_) cache.set_building(false);
    next_ = {};
    rows_ = Rows();
  }

  BrokerShard& here_;
  Request& request_;
  State& state_;
  Rows& rows_;
  // It keeps the connection from starting further requests, whose responses the memory limits could not see yet.
  std::optional<LargeAnswer> holds_connection_;
  TopicsByName::Iterator next_;
  std::vector<bool> hidden_;  // It has one element for each topic if there is an authorizer.
  bool sees_all_ = true;
  Timer poll_ = Timer::bind<&AllTopics::wait>(this);
};

void add_requested(BrokerShard& here, Request& request) {
  State& state = state_of(request);
  Rows& rows = state.rows;
  Passes passes(request, state.position, state.asked->topics->size());
  passes.once([&] {
    rows.catalog = here.catalog;
    rows.topics.reserve(state.asked->topics->size());
    request.when_encoded([](BrokerShard&, Request& encoded) { state_of(encoded).rows = Rows(); });
  });
  passes.each(*state.asked->topics, [&](const Asked& topic) {
    if (!state.by_id) {
      if (rows.names.insert(*topic.name).second) add_by_name(request, *topic.name);
    } else if (!topic.topic_id.is_zero() && rows.ids.insert(topic.topic_id).second) {
      add_by_id(request, topic.topic_id);
    }
  });
  if (!passes.finish()) return request.continue_later(&add_requested);
  respond(here, request);
}

// A topic that the client may not describe is never created.
void authorize_creation(const BrokerShard& here, const Request& request, std::string_view name) {
  TopicCreation& creation = state_of(request).creation;
  if (here.catalog->find(name) != nullptr || creation.refused.contains(name)) return;
  if (!authorize_quietly(request, Operation::kDescribe, ResourceType::kTopic, name)) return;
  if (!authorize_quietly(request, Operation::kCreate, ResourceType::kCluster, kClusterResource) &&
      !authorize(request, Operation::kCreate, ResourceType::kTopic, name)) {
    creation.refused[name] = ErrorCode::kTopicAuthorizationFailed;
  } else if (name != kOffsetsTopic && (is_internal_topic(name) || name == kMetadataTopic)) {
    creation.refused[name] = ErrorCode::kUnknownTopicOrPartition;  // Only the broker itself creates it.
  } else if (state_of(request).missing.size() < kMaxCreated && check_topic_name(name).empty()) {
    state_of(request).missing.insert(name);
  }
}

// If a topic is still unknown in the response, the client asks again.
void create_next(BrokerShard& here, Request& request) {
  State& state = state_of(request);
  if (state.missing.empty()) return add_requested(here, request);
  state.creation.names.clear();
  while (!state.missing.empty() && state.creation.names.size() < kCreatedAtOnce) {
    state.creation.names.insert(state.missing.extract(state.missing.begin()));
  }
  here.services->controller.create_topics(request, state.creation, create_next);
}

void create_missing(BrokerShard& here, Request& request) {
  State& state = state_of(request);
  Passes passes(request, state.position, state.asked->topics->size());
  passes.each(*state.asked->topics, [&](const Asked& topic) { authorize_creation(here, request, *topic.name); });
  if (!passes.finish()) return request.continue_in_order(&create_missing);
  create_next(here, request);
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
  if (asks_for_all(*asked, request.version())) return request.make_state<AllTopics>(here, request).start();
  state.by_id = asks_by_id(*asked, request.version());
  const bool may_create = here.config.auto_create_topics && asked->allow_auto_topic_creation && !state.by_id;
  if (may_create) return create_missing(here, request);
  add_requested(here, request);
}

}  // namespace pelton::broker::metadata_api
