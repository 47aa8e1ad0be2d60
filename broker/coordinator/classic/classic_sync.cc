// SyncGroup, Heartbeat and LeaveGroup.
#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "broker/coordinator/classic/classic_groups.h"

namespace pelton::broker::group {

using proto::ErrorCode;
using proto::SyncGroupRequest;
using proto::SyncGroupResponse;

namespace {

bool inconsistent(const std::optional<std::string_view>& asked,
                  const std::optional<std::string>& present) {
  return asked && present && *asked != *present;
}

SyncGroupResponse assignment_of(const ClassicGroup& group, const ClassicMember& member) {
  SyncGroupResponse response;
  response.protocol_type = group.protocol_type();
  response.protocol_name = group.protocol_name();
  response.assignment = member.assignment;
  return response;
}

struct AssignmentBytes {
  size_t before = 0;
  size_t after = 0;
};

// Members that were admitted must be able to rebalance, so assignments may exceed the limit by 1/4, and small ones are
// always stored.
bool admits_assignments(MemoryGauge& memory, const ClassicGroup& group, AssignmentBytes bytes) {
  constexpr size_t kSmallAssignmentBytes = 512;
  if (bytes.after <= std::max(group.members().size() * kSmallAssignmentBytes, bytes.before)) return true;
  const size_t growth = bytes.after - bytes.before;
  return (memory.used() + growth) / 5 * 4 <= memory.limit() || memory.admits(growth);
}

}  // namespace

ErrorCode ClassicGroups::check_sync(const ClassicGroup& group,
                                    const SyncGroupRequest& request) const {
  ErrorCode error = group.validate(request.member_id, request.group_instance_id);
  if (error != ErrorCode::kNone) return error;
  if (request.generation_id != group.generation()) return ErrorCode::kIllegalGeneration;
  if (inconsistent(request.protocol_type, group.protocol_type()) ||
      inconsistent(request.protocol_name, group.protocol_name())) {
    return ErrorCode::kInconsistentGroupProtocol;
  }
  return ErrorCode::kNone;
}

void ClassicGroups::sync(const SyncGroupRequest& request, SyncWaiter& waiter) {
  Entry* found = entry(request.group_id);
  if (found == nullptr || found->is(GroupState::kEmpty)) {
    waiter.reject(ErrorCode::kUnknownMemberId);
    return;
  }
  ClassicGroup& group = *found;
  ErrorCode error = check_sync(group, request);
  if (error != ErrorCode::kNone) {
    waiter.reject(error);
    return;
  }
  switch (group.state()) {
    case GroupState::kPreparingRebalance:
      waiter.reject(ErrorCode::kRebalanceInProgress);
      return;
    case GroupState::kCompletingRebalance:
      sync_completing(*found, request, waiter);
      return;
    case GroupState::kStable: {
      ClassicMember& member = *group.member(request.member_id);
      sync_received(*found, member);
      waiter.answer(assignment_of(group, member));
      return;
    }
    case GroupState::kEmpty:
    case GroupState::kDead:
      waiter.reject(ErrorCode::kUnknownMemberId);
      return;
  }
}

void ClassicGroups::sync_completing(Entry& group, const SyncGroupRequest& request,
                                    SyncWaiter& waiter) {
  ClassicMember& member = *group.member(request.member_id);
  if (member.awaiting_sync()) {
    // The client gave up on its earlier request and sent this one.
    SyncGroupResponse superseded;
    superseded.error_code = proto::wire(ErrorCode::kRebalanceInProgress);
    group.answer_sync(member, superseded);
  }
  member.sync_waiter = &waiter;
  sync_received(group, member);
  // An assignment that is being stored stands: the log must not hold another one than the members get.
  if (!group.is_leader(member.id()) || group.assigned_generation == group.generation()) return;

  group.assigned_generation = group.generation();
  run_task(group, [this, &group, rest = request.assignments](WorkStep& step) mutable {
    for (; !rest.empty(); rest = rest.subspan(1)) {
      const auto& next = rest.front();
      if (step.must_yield(member_cost(next.assignment.size()))) return false;
      if (ClassicMember* named = group.member(next.member_id)) named->proposed_assignment = to_blob(next.assignment);
    }
    store_assignment(group);
    return true;
  });
}

void ClassicGroups::store_assignment(Entry& group) {
  auto bytes = std::make_unique<AssignmentBytes>();
  auto count = [&sum = *bytes](ClassicMember& member) {
    sum.before += member.assignment.size();
    sum.after += member.proposed_assignment.size();
  };
  walk_members(group, count, [this, &group, bytes = std::move(bytes)] {
    if (!admits_assignments(memory_, group, *bytes))
      return assignment_stored(group, ErrorCode::kCoordinatorNotAvailable);
    store(group, &ClassicMember::proposed_assignment, [this, &group, generation = group.generation()](ErrorCode error) {
      // A member that joined or left meanwhile began another rebalance.
      if (group.is(GroupState::kCompletingRebalance) && group.generation() == generation)
        assignment_stored(group, error);
    });
  });
}

void ClassicGroups::assignment_stored(Entry& group, ErrorCode error) {
  if (error != ErrorCode::kNone) return prepare_rebalance(group, {.reason = "assignment_not_stored"}, error);
  group.transition_to(GroupState::kStable, now_ms());
  auto assign = [this, &group](ClassicMember& member) { settle_assignment(group, member, ErrorCode::kNone); };
  walk_members(group, assign, [this, &group] { log_completion(group); });
}

void ClassicGroups::settle_assignment(ClassicGroup& group, ClassicMember& member, ErrorCode error) {
  Blob proposed = std::exchange(member.proposed_assignment, Blob{});
  member.set_assignment(error == ErrorCode::kNone ? std::move(proposed) : Blob{});
  SyncGroupResponse response;
  if (error == ErrorCode::kNone) response = assignment_of(group, member);
  response.error_code = proto::wire(error);
  // Sessions that ran out while the group waited were passed over: they begin again.
  if (group.answer_sync(member, response)) start_session(member);
}

void ClassicGroups::sync_received(Entry& group, ClassicMember& member) {
  group.set_owes_sync(member, false);
  if (group.owing_sync() == 0) environment_.timers().cancel(group.sync_timer);
}

ErrorCode ClassicGroups::heartbeat(ClassicGroup& group, const proto::HeartbeatRequest& request) {
  ErrorCode error = group.validate(request.member_id, request.group_instance_id);
  if (error != ErrorCode::kNone) return error;
  if (request.generation_id != group.generation()) return ErrorCode::kIllegalGeneration;
  if (group.is(GroupState::kEmpty)) return ErrorCode::kUnknownMemberId;
  start_session(*group.member(request.member_id));
  return group.is(GroupState::kPreparingRebalance) ? ErrorCode::kRebalanceInProgress
                                                   : ErrorCode::kNone;
}

ErrorCode ClassicGroups::leave(std::string_view group_id,
                               std::span<const proto::LeaveGroupRequest::MemberIdentity> members,
                               std::span<proto::LeaveGroupResponse::MemberResponse> answers) {
  for (size_t i = 0; i < members.size(); ++i) {
    answers[i].member_id = members[i].member_id;
    answers[i].group_instance_id = members[i].group_instance_id;
    answers[i].error_code = proto::wire(ErrorCode::kUnknownMemberId);
  }
  Entry* found = entry(group_id);
  if (found == nullptr) return ErrorCode::kNone;
  run_task(*found, [this, &group = *found, members, answers, next = size_t{0},
                    cause = std::optional<RebalanceCause>()](WorkStep& step) mutable {
    for (; next < members.size(); ++next) {
      if (step.must_yield(member_cost(members[next].member_id.size()))) return false;
      const ErrorCode error = leave_one(group, members[next]);
      if (error == ErrorCode::kNone && !cause) cause = leave_cause(members[next]);
      answers[next].error_code = proto::wire(error);
    }
    if (!cause) return true;
    if (group.is(GroupState::kStable) || group.is(GroupState::kCompletingRebalance)) {
      prepare_rebalance(group, *cause);
    } else {
      maybe_complete_join(group);
    }
    return true;
  });
  return ErrorCode::kNone;
}

ErrorCode ClassicGroups::leave_one(Entry& group,
                                   const proto::LeaveGroupRequest::MemberIdentity& member) {
  if (member.member_id.empty()) {
    // An administrator removes a static member by its instance id.
    ClassicMember* named =
        member.group_instance_id ? group.static_member(*member.group_instance_id) : nullptr;
    if (named == nullptr) return ErrorCode::kUnknownMemberId;
    group.remove(named->id());
    return ErrorCode::kNone;
  }
  if (!group.is_pending(member.member_id)) {
    ErrorCode error = group.validate(member.member_id, member.group_instance_id);
    if (error != ErrorCode::kNone) return error;
  }
  group.remove(member.member_id);
  return ErrorCode::kNone;
}

}  // namespace pelton::broker::group
