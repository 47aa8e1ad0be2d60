// SyncGroup: answered with the member's assignment when the leader's is stored.

#include "proto/messages/sync_group.h"

#include "broker/api/group/group_route.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::sync_group_api {
namespace {

using proto::ErrorCode;
using proto::SyncGroupRequest;
using proto::SyncGroupResponse;

constexpr int16_t kProtocolNamedFrom = 5;

struct Syncing final : group::SyncWaiter {
  Syncing(Request& its_request, const SyncGroupRequest& its_asked)
      : request(its_request), asked(its_asked) {}
  void answer(const SyncGroupResponse& response) override {
    if (!group::must_defer_response(request)) return send(response);
    auto copy = [this](std::string_view text) { return request.arena().copy(text); };
    deferred = response;
    deferred.protocol_type = response.protocol_type.transform(copy);
    deferred.protocol_name = response.protocol_name.transform(copy);
    deferred.assignment = request.arena().copy(response.assignment);
    request.continue_later([](BrokerShard&, Request& self) {
      auto& syncing = *static_cast<Syncing*>(self.state);
      syncing.send(syncing.deferred);
    });
  }
  void send(const SyncGroupResponse& response) {
    group::charge_for_send(request);
    request.respond(response);
  }

  Request& request;
  const SyncGroupRequest& asked;
  SyncGroupResponse deferred;
};

void sync(BrokerShard& here, Request& request) {
  auto& syncing = *static_cast<Syncing*>(request.state);
  auto found = here.services->groups.find(syncing.asked.group_id);
  // Java consumers end when they hear here that it loads; told to rejoin they hear it from JoinGroup, and wait.
  if (found.error == ErrorCode::kCoordinatorLoadInProgress) found.error = ErrorCode::kRebalanceInProgress;
  if (found.error != ErrorCode::kNone) return request.respond_error<SyncGroupResponse>(found.error);
  // Members wait for the leader, whose own request only waits until the assignments are stored.
  if (syncing.asked.assignments.empty()) request.begin_wait({WaitCause::kIntended});
  found.coordinator->sync(syncing.asked, syncing);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<SyncGroupRequest>();
  if (asked == nullptr) return;
  bool names_protocol = asked->protocol_type && asked->protocol_name;
  if (request.version() >= kProtocolNamedFrom && !names_protocol)
    return request.respond_error<SyncGroupResponse>(ErrorCode::kInconsistentGroupProtocol);
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, asked->group_id))
    return request.respond_error<SyncGroupResponse>(ErrorCode::kGroupAuthorizationFailed);
  if (asked->group_id.empty()) return request.respond_error<SyncGroupResponse>(ErrorCode::kInvalidGroupId);
  request.state = &request.make_state<Syncing>(request, *asked);
  if (!group::go_to_coordinator(here, request, asked->group_id, &sync))
    request.respond_error<SyncGroupResponse>(ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::sync_group_api
