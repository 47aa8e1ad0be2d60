// Heartbeat: keeps a member's session alive and tells it of a rebalance.

#include "proto/messages/heartbeat.h"

#include "broker/api/group/group_route.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::heartbeat_api {
namespace {

using proto::ErrorCode;
using proto::HeartbeatRequest;
using proto::HeartbeatResponse;

void beat(BrokerShard& here, Request& request) {
  auto& asked = *static_cast<HeartbeatRequest*>(request.state);
  auto found = here.services->groups.find_loaded(asked.group_id);
  // While the group loads no session can run out: the member may go on.
  if (found.error == ErrorCode::kCoordinatorLoadInProgress)
    return request.respond_error<HeartbeatResponse>(ErrorCode::kNone);
  if (found.error != ErrorCode::kNone) return request.respond_error<HeartbeatResponse>(found.error);
  request.respond_error<HeartbeatResponse>(found.coordinator->heartbeat(asked));
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<HeartbeatRequest>();
  if (asked == nullptr) return;
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, asked->group_id))
    return request.respond_error<HeartbeatResponse>(ErrorCode::kGroupAuthorizationFailed);
  if (asked->group_id.empty()) return request.respond_error<HeartbeatResponse>(ErrorCode::kInvalidGroupId);
  request.state = asked;
  if (!group::go_to_coordinator(here, request, asked->group_id, &beat))
    request.respond_error<HeartbeatResponse>(ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::heartbeat_api
