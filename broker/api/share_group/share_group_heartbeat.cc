// ShareGroupHeartbeat: the only request that a member of a share group (KIP-932) sends about its membership.

#include "proto/messages/share_group_heartbeat.h"

#include <algorithm>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/api/share_group/error_response.h"
#include "broker/coordinator/group/client_host.h"
#include "broker/coordinator/group/group_lookup.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/metadata/group_settings.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::share_group_heartbeat_api {
namespace {

using proto::ErrorCode;
using Body = proto::ShareGroupHeartbeatRequest;
using Response = proto::ShareGroupHeartbeatResponse;
using share_group::respond_error;

// The response is sent when the group's records are committed, so no member acts on a state that a crash can undo.
struct PendingHeartbeat final : coordinator::Continuation {
  PendingHeartbeat(Request& its_request, const Body& its_body)
      : request(its_request), body(its_body), client_host(group::client_host(its_request)) {}

  void done(ErrorCode error) override {
    if (error != ErrorCode::kNone) return respond_error<Response>(request, error);
    Response response{.member_id = body.member_id,
                      .member_epoch = result.member_epoch,
                      .heartbeat_interval_ms = result.heartbeat_interval_ms};
    std::vector<Response::TopicPartitions> topics;
    Response::Assignment assignment;
    if (result.assignment) {
      topics.reserve(result.assignment->size());
      for (auto& topic : *result.assignment) topics.push_back({topic.topic_id, topic.partitions});
      assignment.topic_partitions = topics;
      response.assignment = &assignment;
    }
    request.respond(response);
  }

  Request& request;
  const Body& body;
  std::string_view client_host;
  share_group::HeartbeatResult result;
};

void run_on_coordinator(BrokerShard& here, Request& request) {
  auto& pending = *static_cast<PendingHeartbeat*>(request.state);
  auto found = here.services->groups.find_loaded(pending.body.group_id);
  if (found.error != ErrorCode::kNone) return respond_error<Response>(request, found.error);
  pending.result =
      found.coordinator->share_groups().heartbeat(pending.body, {request.client_id(), pending.client_host});
  const share_group::Status& status = pending.result.status;
  if (!status.ok()) return respond_error<Response>(request, status.error, status.message);
  found.writer->after_commit(found.coordinator->last_group_change(pending.body.group_id), pending);
}

bool may_describe_topics(const Request& request, const Body& body) {
  if (!body.subscribed_topic_names) return true;
  return std::ranges::all_of(*body.subscribed_topic_names, [&](std::string_view topic) {
    return authorize(request, Operation::kDescribe, ResourceType::kTopic, topic);
  });
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<Body>();
  if (body == nullptr) return;
  if (!share_groups_enabled(*here.catalog)) return respond_error<Response>(request, ErrorCode::kUnsupportedVersion);
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, body->group_id))
    return respond_error<Response>(request, ErrorCode::kGroupAuthorizationFailed);
  if (!may_describe_topics(request, *body))
    return respond_error<Response>(request, ErrorCode::kTopicAuthorizationFailed);
  if (share_group::Status status = share_group::validate_heartbeat(*body); !status.ok())
    return respond_error<Response>(request, status.error, status.message);
  request.state = &request.make_state<PendingHeartbeat>(request, *body);
  if (!group::go_to_coordinator(here, request, body->group_id, &run_on_coordinator))
    respond_error<Response>(request, ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::share_group_heartbeat_api
