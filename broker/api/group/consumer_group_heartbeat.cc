// ConsumerGroupHeartbeat: the only request that a member of a consumer group (KIP-848) sends about its membership.

#include "proto/messages/consumer_group_heartbeat.h"

#include <algorithm>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/group/client_host.h"
#include "broker/coordinator/group/group_lookup.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::consumer_group_heartbeat_api {
namespace {

using proto::ConsumerGroupHeartbeatRequest;
using proto::ConsumerGroupHeartbeatResponse;
using proto::ErrorCode;

void respond_error(Request& request, ErrorCode error, std::string_view message = {}) {
  ConsumerGroupHeartbeatResponse response;
  response.error_code = proto::wire(error);
  if (!message.empty()) response.error_message = message;
  request.respond(response);
}

// The response is sent when the group's records are committed, so no member acts on a state that a crash can undo.
struct PendingHeartbeat final : coordinator::Continuation {
  PendingHeartbeat(Request& its_request, const ConsumerGroupHeartbeatRequest& its_body)
      : request(its_request), body(its_body), client_host(group::client_host(its_request)) {}

  void done(ErrorCode error) override {
    if (error != ErrorCode::kNone) return respond_error(request, error);
    ConsumerGroupHeartbeatResponse response;
    response.member_id = result.member_id;
    response.member_epoch = result.member_epoch;
    response.heartbeat_interval_ms = result.heartbeat_interval_ms;
    std::vector<ConsumerGroupHeartbeatResponse::TopicPartitions> topics;
    ConsumerGroupHeartbeatResponse::Assignment assignment;
    if (result.assignment) {
      topics.reserve(result.assignment->size());
      for (consumer_group::OwnedTopic& topic : *result.assignment) topics.push_back({topic.topic_id, topic.partitions});
      assignment.topic_partitions = topics;
      response.assignment = &assignment;
    }
    request.respond(response);
  }

  Request& request;
  const ConsumerGroupHeartbeatRequest& body;
  std::string_view client_host;
  consumer_group::HeartbeatResult result;
};

void run_on_coordinator(BrokerShard& here, Request& request) {
  auto& pending = *static_cast<PendingHeartbeat*>(request.state);
  auto found = here.services->groups.find_loaded(pending.body.group_id);
  if (found.error != ErrorCode::kNone) return respond_error(request, found.error);
  consumer_group::Client client{
      .id = request.client_id(), .host = pending.client_host, .make_topic_filter = [&request] {
        return permission_filter(request, Operation::kDescribe, ResourceType::kTopic);
      }};
  pending.result = found.coordinator->consumer_groups().heartbeat(pending.body, client);
  const consumer_group::Status& status = pending.result.status;
  if (!status.ok()) return respond_error(request, status.error, status.message);
  found.writer->after_commit(found.coordinator->last_group_change(pending.body.group_id), pending);
}

bool may_describe_topics(const Request& request, const ConsumerGroupHeartbeatRequest& body) {
  if (!body.subscribed_topic_names) return true;
  return std::ranges::all_of(*body.subscribed_topic_names, [&](std::string_view topic) {
    return authorize(request, Operation::kDescribe, ResourceType::kTopic, topic);
  });
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<ConsumerGroupHeartbeatRequest>();
  if (body == nullptr) return;
  if (!consumer_group::is_enabled(*here.catalog)) return respond_error(request, ErrorCode::kUnsupportedVersion);
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, body->group_id))
    return respond_error(request, ErrorCode::kGroupAuthorizationFailed);
  if (!may_describe_topics(request, *body)) return respond_error(request, ErrorCode::kTopicAuthorizationFailed);
  consumer_group::Status status =
      consumer_group::validate_heartbeat(*body, request.version(), here.catalog->broker_config()->consumer_groups);
  if (!status.ok()) return respond_error(request, status.error, status.message);
  request.state = &request.make_state<PendingHeartbeat>(request, *body);
  if (!group::go_to_coordinator(here, request, body->group_id, &run_on_coordinator))
    respond_error(request, ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::consumer_group_heartbeat_api
