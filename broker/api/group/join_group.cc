// JoinGroup: answered when the group has a generation for the member, or at once with an error.

#include "proto/messages/join_group.h"

#include "broker/api/group/group_route.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/client_host.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::join_group_api {
namespace {

using proto::ErrorCode;
using proto::JoinGroupRequest;
using proto::JoinGroupResponse;

struct Joining final : group::JoinWaiter {
  Joining(Request& its_request, const JoinGroupRequest& its_asked)
      : request(its_request), asked(its_asked) {}
  // The leader's response is never deferred, because the other members wait for its assignment.
  void answer(const JoinGroupResponse& response) override {
    if (!response.members.empty() || !group::must_defer_response(request)) return send(response);
    auto copy = [this](std::string_view text) { return request.arena().copy(text); };
    deferred = response;
    deferred.protocol_type = response.protocol_type.transform(copy);
    deferred.protocol_name = response.protocol_name.transform(copy);
    deferred.leader = copy(response.leader);
    deferred.member_id = copy(response.member_id);
    request.continue_later([](BrokerShard&, Request& self) {
      auto& joining = *static_cast<Joining*>(self.state);
      joining.send(joining.deferred);
    });
  }
  void send(const JoinGroupResponse& response) {
    group::charge_for_send(request);
    request.respond(response);
  }

  Request& request;
  const JoinGroupRequest& asked;
  JoinGroupResponse deferred;
};

void respond_error(Request& request, ErrorCode error, std::string_view member_id = {}) {
  JoinGroupResponse response;
  response.error_code = proto::wire(error);
  response.member_id = member_id;
  response.protocol_name = std::nullopt;
  request.respond(response);
}

void join(BrokerShard& here, Request& request) {
  auto& joining = *static_cast<Joining*>(request.state);
  auto found = here.services->groups.find(joining.asked.group_id);
  if (found.error != ErrorCode::kNone) return respond_error(request, found.error);
  group::JoinContext context{.version = request.version(),
                             .client_id = request.client_id(),
                             .client_host = group::client_host(request)};
  request.begin_wait({WaitCause::kIntended});
  found.coordinator->join(context, joining.asked, joining);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<JoinGroupRequest>();
  if (asked == nullptr) return;
  // Version 0 has one timeout for both.
  if (request.version() == 0) asked->rebalance_timeout_ms = asked->session_timeout_ms;
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, asked->group_id))
    return respond_error(request, ErrorCode::kGroupAuthorizationFailed);
  auto config = group::GroupConfig::of(here.config);
  ErrorCode error = group::ClassicGroups::check_join(config, *asked);
  if (error != ErrorCode::kNone) return respond_error(request, error, asked->member_id);
  request.state = &request.make_state<Joining>(request, *asked);
  if (!group::go_to_coordinator(here, request, asked->group_id, &join))
    respond_error(request, ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::join_group_api
