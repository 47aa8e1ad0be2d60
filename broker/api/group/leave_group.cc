// LeaveGroup: one member (before version 3) or several.

#include "proto/messages/leave_group.h"

#include "broker/api/group/group_route.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::leave_group_api {
namespace {

using proto::ErrorCode;
using proto::LeaveGroupRequest;
using proto::LeaveGroupResponse;

constexpr int16_t kSeveralMembersFrom = 3;

struct Leaving final : coordinator::Continuation {
  Leaving(Request& its_request, const LeaveGroupRequest& its_asked)
      : request(its_request), asked(its_asked) {}

  void done(ErrorCode error) override {
    if (error != ErrorCode::kNone) return request.respond_error<LeaveGroupResponse>(error);
    LeaveGroupResponse response;
    response.members = answers;
    // The old answer has room for the one member's error only.
    if (request.version() < kSeveralMembersFrom) response.error_code = answers.front().error_code;
    request.respond(response);
  }

  Request& request;
  const LeaveGroupRequest& asked;
  std::span<LeaveGroupResponse::MemberResponse> answers;
};

void leave(BrokerShard& here, Request& request) {
  auto& leaving = *static_cast<Leaving*>(request.state);
  auto found = here.services->groups.find(leaving.asked.group_id);
  if (found.error != ErrorCode::kNone) return request.respond_error<LeaveGroupResponse>(found.error);
  leaving.answers =
      request.arena().array<LeaveGroupResponse::MemberResponse>(leaving.asked.members.size());
  ErrorCode error = found.coordinator->leave(leaving.asked.group_id, leaving.asked.members, leaving.answers);
  if (error != ErrorCode::kNone) return request.respond_error<LeaveGroupResponse>(error);
  auto await_commit = [found, &leaving](ErrorCode unloaded) {
    if (unloaded != ErrorCode::kNone) return leaving.done(unloaded);
    found.writer->after_commit(found.coordinator->last_group_change(leaving.asked.group_id), leaving);
  };
  group::GroupTasks& tasks = found.coordinator->tasks();
  if (!tasks.has_task(leaving.asked.group_id)) return await_commit(ErrorCode::kNone);
  tasks.wait(here.shard.loop().budget(), leaving.asked.group_id, coordinator::continue_with(await_commit));
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<LeaveGroupRequest>();
  if (asked == nullptr) return;
  if (request.version() < kSeveralMembersFrom) {
    asked->members = request.arena().array<LeaveGroupRequest::MemberIdentity>(1);
    asked->members[0].member_id = asked->member_id;
  }
  if (!answer_has_room(request.arena(),
                       asked->members.size() * sizeof(LeaveGroupResponse::MemberResponse)))
    return request.respond_error<LeaveGroupResponse>(ErrorCode::kInvalidRequest);
  if (!authorize(request, Operation::kRead, ResourceType::kGroup, asked->group_id))
    return request.respond_error<LeaveGroupResponse>(ErrorCode::kGroupAuthorizationFailed);
  if (asked->group_id.empty()) return request.respond_error<LeaveGroupResponse>(ErrorCode::kInvalidGroupId);
  request.state = &request.make_state<Leaving>(request, *asked);
  if (!group::go_to_coordinator(here, request, asked->group_id, &leave))
    request.respond_error<LeaveGroupResponse>(ErrorCode::kNotCoordinator);
}

}  // namespace pelton::broker::leave_group_api
