// Joining: who may join, under which id, and what a JoinGroup means in each state of its group.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/coordinator/classic/classic_groups.h"
#include "broker/coordinator/classic/static_replacement.h"
#include "broker/core/common/limit_log.h"

namespace pelton::broker::group {

using proto::ErrorCode;
using proto::JoinGroupRequest;
using proto::JoinGroupResponse;

namespace {

// More than any client has; votes and answers walk over all of a member's protocols.
constexpr size_t kMostProtocols = 10'000;

// As much of the text as fits, without a part of a character.
std::string_view utf8_prefix(std::string_view text, size_t most) {
  if (text.size() <= most) return text;
  while (most > 0 && (static_cast<uint8_t>(text[most]) & 0xC0) == 0x80) --most;
  return text.substr(0, most);
}

}  // namespace

ErrorCode ClassicGroups::check_join(const GroupConfig& config, const JoinGroupRequest& request) {
  if (request.group_id.empty()) return ErrorCode::kInvalidGroupId;
  if (request.protocols.size() > kMostProtocols) {
    log_limit(Limit::kGroupProtocols, request.group_id);
    return ErrorCode::kInconsistentGroupProtocol;
  }
  bool in_range = request.session_timeout_ms >= config.min_session_timeout_ms &&
                  request.session_timeout_ms <= config.max_session_timeout_ms;
  return in_range ? ErrorCode::kNone : ErrorCode::kInvalidSessionTimeout;
}

void ClassicGroups::join(const JoinContext& context, const JoinGroupRequest& request,
                         JoinWaiter& waiter) {
  Entry* found = entry(request.group_id);
  bool is_new_group = found == nullptr;
  if (is_new_group && groups_.find(request.group_id) != nullptr) {
    waiter.reject(ErrorCode::kInconsistentGroupProtocol);  // A group of another type has the id.
    return;
  }
  if (is_new_group && !request.member_id.empty()) {
    waiter.reject(ErrorCode::kUnknownMemberId, request.member_id);
    return;
  }
  if (!memory_admits(found, request)) {
    // The one error that makes every client wait and try again here.
    waiter.reject(ErrorCode::kCoordinatorLoadInProgress, request.member_id);
    return;
  }
  Entry& group = is_new_group ? create(request.group_id) : *found;
  Join join{context, request, waiter};
  if (!accepts(group, request.member_id)) {
    group.remove(request.member_id);
    waiter.reject(ErrorCode::kGroupMaxSizeReached);
  } else if (request.member_id.empty()) {
    join_new(group, join);
  } else {
    join_existing(group, join);
  }
  if (is_new_group) {
    records_.clear();
    add_new_group(records_, group);
    writer_.write(records_, coordinator::Replay::kNo, nullptr);
    records_.clear();
  }
}

bool ClassicGroups::accepts(const ClassicGroup& group, std::string_view member_id) const {
  auto max_size = static_cast<size_t>(config_.max_size);
  const ClassicMember* member = group.member(member_id);
  switch (group.state()) {
    case GroupState::kPreparingRebalance:
      // Those who wait already count, so that the last to rejoin a group that is too large are left
      // out.
      return (member != nullptr && member->awaiting_join()) || group.awaiting_join() < max_size;
    case GroupState::kCompletingRebalance:
    case GroupState::kStable:
      return member != nullptr || group.members().size() < max_size;
    case GroupState::kEmpty:
    case GroupState::kDead:
      return true;
  }
  return true;
}

// A member that comes back with no more than it has is always welcome.
bool ClassicGroups::memory_admits(const Entry* group, const JoinGroupRequest& request) {
  size_t bytes = ClassicMember::bytes_of(request.protocols);
  const ClassicMember* member = group != nullptr ? group->member(request.member_id) : nullptr;
  if (member == nullptr) {
    bytes += sizeof(ClassicMember) + sizeof(Entry);
  } else {
    bytes -= std::min(bytes, member->protocol_bytes());
  }
  return memory_.admits(bytes, groups_.is_new(request.group_id));
}

void ClassicGroups::join_new(Entry& group, const Join& join) {
  const JoinGroupRequest& request = join.request;
  if (!group.supports(request.protocol_type, request.protocols)) {
    join.waiter.reject(ErrorCode::kInconsistentGroupProtocol);
    return;
  }
  if (!request.group_instance_id) {
    join_new_dynamic(group, join, new_member_id(join.context.client_id));
    return;
  }
  std::string new_id = new_member_id(*request.group_instance_id);
  if (ClassicMember* old = group.static_member(*request.group_instance_id)) {
    replace_static_member(group, join, *old, std::move(new_id));
  } else {
    add_member(group, join, std::move(new_id));
  }
}

void ClassicGroups::join_new_dynamic(Entry& group, const Join& join, std::string new_id) {
  if (!join.context.requires_member_id()) {
    add_member(group, join, std::move(new_id));
    return;
  }
  Session& session = group.add_pending(new_id);
  session.start(environment_.timers(),
                environment_.now_ns() + uint64_t(join.request.session_timeout_ms) * 1'000'000);
  join.waiter.reject(ErrorCode::kMemberIdRequired, new_id);
}

void ClassicGroups::join_existing(Entry& group, const Join& join) {
  const JoinGroupRequest& request = join.request;
  if (!group.supports(request.protocol_type, request.protocols)) {
    join.waiter.reject(ErrorCode::kInconsistentGroupProtocol, request.member_id);
    return;
  }
  if (group.is_pending(request.member_id)) {
    // Static members never get an id without joining.
    if (request.group_instance_id) {
      join.waiter.reject(ErrorCode::kUnknownServerError);
      return;
    }
    add_member(group, join, std::string(request.member_id));
    return;
  }
  ErrorCode error = group.validate(request.member_id, request.group_instance_id);
  if (error != ErrorCode::kNone) {
    join.waiter.reject(error, request.member_id);
    return;
  }
  rejoin(group, *group.member(request.member_id), join);
}

void ClassicGroups::rejoin(Entry& group, ClassicMember& member, const Join& join) {
  bool same = member.matches(join.request.protocols);
  bool leader = group.is_leader(member.id());
  switch (group.state()) {
    case GroupState::kPreparingRebalance:
      update_member(group, member, join);
      return;
    case GroupState::kCompletingRebalance:
      // The same metadata again: the answer was lost, the generation stands.
      if (!same) {
        update_member(group, member, join);
        return;
      }
      break;
    case GroupState::kStable:
      // The leader may rejoin for reasons that its metadata does not show.
      if (leader || !same) {
        update_member(group, member, join);
        return;
      }
      break;
    case GroupState::kEmpty:
    case GroupState::kDead:
      join.waiter.reject(ErrorCode::kUnknownMemberId, member.id());
      return;
  }
  auto members = leader ? group.join_members() : decltype(group.join_members()){};
  JoinGroupResponse response = group.join_response(member);
  response.members = members;
  join.waiter.answer(response);
}

void ClassicGroups::add_member(Entry& group, const Join& join, std::string member_id) {
  const JoinGroupRequest& request = join.request;
  auto member = std::make_unique<ClassicMember>(*this, memory_, group.id(), std::move(member_id));
  if (request.group_instance_id) member->instance_id = std::string(*request.group_instance_id);
  member->client_id = join.context.client_id;
  member->client_host = join.context.client_host;
  member->rebalance_timeout_ms = request.rebalance_timeout_ms;
  member->session_timeout_ms = request.session_timeout_ms;
  member->protocol_type = request.protocol_type;
  member->set_protocols(request.protocols);
  member->is_new = true;
  if (group.is(GroupState::kPreparingRebalance) && group.previous_state() == GroupState::kEmpty) {
    group.new_member_added = true;
  }
  ClassicMember& added = group.add(std::move(member), &join.waiter);
  // It does not know its id yet and cannot send heartbeats; a limit keeps dead ones from piling up.
  start_session(added, config_.new_member_join_timeout_ms);
  prepare_or_complete(group, join.cause("member_joined", added));
}

void ClassicGroups::update_member(Entry& group, ClassicMember& member, const Join& join) {
  const bool same = member.matches(join.request.protocols);
  group.update(member, join.request.protocols, join.request.rebalance_timeout_ms,
                     join.request.session_timeout_ms, &join.waiter);
  prepare_or_complete(group, join.cause(same ? "leader_rejoined" : "metadata_changed", member));
}

void ClassicGroups::replace_static_member(Entry& group, const Join& join, ClassicMember& old,
                                          std::string new_id) {
  auto write = std::make_unique<StaticReplacementWrite>(group, old, join.context.version);
  ClassicMember& member = group.replace_static(old, std::move(new_id));
  write->new_member_id = member.id();
  start_session(member);
  group.update(member, join.request.protocols, join.request.rebalance_timeout_ms,
               join.request.session_timeout_ms, &join.waiter);
  switch (group.state()) {
    case GroupState::kStable:
      if (group.protocol_name() != group.select_protocol()) {
        prepare_or_complete(group, join.cause("static_member_replaced", member));
        return;
      }
      // The assignment stands: the change is stored, and no other member notices.
      store(group, &ClassicMember::assignment, [this, &group, write = std::move(write)](ErrorCode error) {
        static_member_stored(group, *write, error);
      });
      return;
    case GroupState::kCompletingRebalance:
      // The leader may be assigning to the old id already.
      prepare_rebalance(group, join.cause("static_member_replaced", member));
      return;
    case GroupState::kPreparingRebalance:
    case GroupState::kEmpty:
    case GroupState::kDead:
      maybe_complete_join(group);
      return;
  }
}

void ClassicGroups::static_member_stored(Entry& group, const StaticReplacementWrite& write, ErrorCode error) {
  ClassicMember* member = group.member(write.new_member_id);
  // A rebalance that began meanwhile answers the join.
  if (member == nullptr || !member->awaiting_join() || !group.is(GroupState::kStable)) return;

  bool skips_assignment = write.version >= StaticReplacementWrite::kSkipAssignmentFrom;
  bool leader = group.is_leader(member->id());
  auto members =
      skips_assignment && leader ? group.join_members() : decltype(group.join_members()){};
  JoinGroupResponse response;
  response.generation_id = group.generation();
  response.protocol_type = group.protocol_type();
  response.protocol_name = group.protocol_name();
  if (error != ErrorCode::kNone) {
    response.error_code = proto::wire(error);
    response.leader = write.old_leader;
    group.answer_join(*member, response);
    group.update(*member, write.old_protocol_views(), write.old_rebalance_timeout_ms,
                 write.old_session_timeout_ms, nullptr);
    start_session(group.replace_static(*member, write.old_member_id));
    return;
  }
  // Before version 9 a client cannot be told to skip the assignment: it is not told that it leads.
  response.member_id = member->id();
  response.leader = skips_assignment ? std::string_view(group.leader().value()) : write.old_leader;
  response.skip_assignment = skips_assignment && leader;
  response.members = members;
  group.answer_join(*member, response);
}

std::string ClassicGroups::new_member_id(std::string_view prefix) {
  // A longer id could not be told to the client: strings have 16-bit lengths.
  constexpr size_t kUuidLength = 37;
  constexpr size_t kLongestPrefix = INT16_MAX - kUuidLength;
  prefix = utf8_prefix(prefix, kLongestPrefix);
  uint64_t high = environment_.random();
  uint64_t low = environment_.random();
  high = (high & ~uint64_t{0xF000}) | 0x4000;                // version 4
  low = (low & ~(uint64_t{3} << 62)) | (uint64_t{2} << 62);  // variant 2
  return fmt::format("{}-{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", prefix, high >> 32,
                     high >> 16 & 0xFFFF, high & 0xFFFF, low >> 48, low & 0xFFFF'FFFF'FFFF);
}

}  // namespace pelton::broker::group
