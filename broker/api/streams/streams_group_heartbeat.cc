// StreamsGroupHeartbeat: the only request that a member of a streams group (KIP-1071) sends about its membership. It
// also creates the internal topics of the group's topology, with the permissions of the client.

#include "proto/messages/streams_group_heartbeat.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "broker/api/group/pending_heartbeat.h"
#include "broker/api/services/handlers.h"
#include "broker/control/controller/topic_changes.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/streams/arena_copy.h"
#include "broker/coordinator/streams/endpoints.h"
#include "broker/coordinator/streams/streams_groups.h"
#include "broker/core/metadata/topic_name.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::streams_group_heartbeat_api {
namespace {

using proto::ErrorCode;
using streams_group::HeartbeatRequest;
using Response = proto::StreamsGroupHeartbeatResponse;

// One heartbeat creates at most this many topics, and later ones create the rest.
constexpr size_t kMaxTopicsPerAttempt = 256;

// Appends a name to a list in a message, which has to fit into a protocol string.
void append_name(std::string& list, std::string_view name) {
  constexpr size_t kMaxListBytes = 2048;
  if (list.size() < kMaxListBytes) list += fmt::format("{}{:.256}", list.empty() ? "" : ",", name);
}

streams_group::Status check_topics(const Request& request, const HeartbeatRequest::Topology& topology) {
  std::set<std::string_view> names;
  for (const HeartbeatRequest::Subtopology& subtopology : topology.subtopologies)
    streams_group::for_each_topic(subtopology, [&](std::string_view name) { names.insert(name); });
  std::string internal;
  std::string invalid;
  bool has_invalid = false;
  for (std::string_view name : names) {
    if (is_internal_topic(name) || name == kMetadataTopic) append_name(internal, name);
    if (check_topic_name(name).empty()) continue;
    append_name(invalid, name);
    has_invalid = true;
  }
  if (!internal.empty()) {
    return {ErrorCode::kStreamsInvalidTopology,
            fmt::format("Use of Kafka internal topics {} in a Kafka Streams topology is prohibited.", internal)};
  }
  if (has_invalid)
    return {ErrorCode::kStreamsInvalidTopology, fmt::format("Topic names {} are not valid topic names.", invalid)};
  const bool allowed = std::ranges::all_of(names, [&](std::string_view name) {
    return authorize(request, Operation::kDescribe, ResourceType::kTopic, name);
  });
  return {allowed ? ErrorCode::kNone : ErrorCode::kTopicAuthorizationFailed};
}

// Returns the first topics that the controller accepts in one request.
std::span<const streams_group::InternalTopic> next_attempt(std::span<const streams_group::InternalTopic> missing) {
  size_t count = 1;
  int64_t partitions = missing.front().partitions;
  for (; count < std::min(missing.size(), kMaxTopicsPerAttempt); ++count) {
    partitions += missing[count].partitions;
    if (partitions > kMaxPartitionsPerRequest / 2) break;
  }
  return missing.first(count);
}

class Heartbeat final : public group::PendingHeartbeat<HeartbeatRequest, Response> {
 public:
  using PendingHeartbeat::PendingHeartbeat;

 private:
  modern::Status check(const CatalogSnapshot& /*catalog*/) const override {
    modern::Status status;
    if (body_.topology != nullptr) status = check_topics(request_, *body_.topology);
    if (status.ok()) status = streams_group::validate_heartbeat(body_);
    return status;
  }

  modern::Status apply(BrokerShard& here, group::GroupCoordinator& owner) override {
    streams_group::StreamsGroups& groups = owner.streams_groups();
    result_ = groups.heartbeat(body_, {request_.client_id(), client_host_, request_.version()});
    if (result_.status.ok() && result_.incomplete_topology) {
      const auto topics = next_attempt(result_.incomplete_topology->missing_topics);
      if (authorize_creation(topics) && groups.begin_topic_creation(body_.group_id)) prepare_creation(here, topics);
    }
    return result_.status;
  }

  // A denial is added to the status.
  bool authorize_creation(std::span<const streams_group::InternalTopic> topics) {
    if (authorize_quietly(request_, Operation::kCreate, ResourceType::kCluster, kClusterResource)) return true;
    std::string denied;
    for (const streams_group::InternalTopic& topic : topics) {
      if (!authorize(request_, Operation::kCreate, ResourceType::kTopic, topic.name)) append_name(denied, topic.name);
    }
    if (denied.empty()) return true;
    for (streams_group::MemberStatus& status : result_.statuses) {
      if (status.code == streams_group::StatusCode::kMissingInternalTopics)
        status.detail += fmt::format("; Unauthorized to CREATE on topics {}.", denied);
    }
    return false;
  }

  void prepare_creation(BrokerShard& here, std::span<const streams_group::InternalTopic> topics) {
    for (const streams_group::InternalTopic& topic : topics) {
      creation_.names.insert(topic.name);
      TopicCreation::Settings& settings = creation_.settings[topic.name];
      settings.partitions = topic.partitions;
      if (topic.replication_factor != 0) settings.replication_factor = topic.replication_factor;
      for (const auto& [key, value] : topic.topic_configs) settings.configs.emplace_back(key, value);
    }
    creation_.on_failure = [&here, id = std::string(body_.group_id)](std::string_view topic, std::string_view reason) {
      if (group::GroupCoordinator* coordinator = here.services->groups.find_loaded(id).coordinator)
        coordinator->streams_groups().topic_creation_failed(id, topic, reason);
    };
  }

  void committed() override {
    if (creation_.names.empty()) return respond();
    const Request::Continue next = request_.continuation([this](BrokerShard&, Request&) { respond(); });
    request_.here().services->controller.create_topics(request_, creation_, next);
  }

  void respond() {
    Response response{.member_id = body_.member_id,
                      .member_epoch = result_.member_epoch,
                      .heartbeat_interval_ms = result_.settings.heartbeat_interval_ms,
                      .task_offset_interval_ms = result_.settings.task_offset_interval_ms,
                      .endpoint_information_epoch = result_.endpoint_epoch};
    if (body_.member_epoch >= 0) response.acceptable_recovery_lag = result_.settings.acceptable_recovery_lag;
    proto::Arena& arena = request_.arena();
    response.status = streams_group::copy_array<Response::Status>(arena, result_.statuses, [](const auto& status) {
      return Response::Status{std::to_underlying(status.code), status.detail};
    });
    if (const auto& tasks = result_.assignment) {
      auto ids = [&](streams_group::Role role) {
        return streams_group::copy_task_ids<Response::TaskIds>(arena, (*tasks)[role]);
      };
      response.active_tasks = ids(streams_group::kActive);
      response.standby_tasks = ids(streams_group::kStandby);
      response.warmup_tasks = ids(streams_group::kWarmup);
    }
    if (result_.endpoints) response.partitions_by_user_endpoint = result_.endpoints->entries;
    request_.respond_large(response);
  }

  streams_group::HeartbeatResult result_;
  TopicCreation creation_;  // Its views point into the topology that `result_` keeps alive.
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  if (const auto* body = request.decode<HeartbeatRequest>())
    request.make_state<Heartbeat>(request, *body).start(here, streams_groups_enabled(*here.catalog));
}

}  // namespace pelton::broker::streams_group_heartbeat_api
