#include "broker/coordinator/group/classic_adapter.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "broker/coordinator/classic/embedded_protocol.h"

namespace pelton::broker::group {

using consumer_group::Member;
using consumer_group::MemberState;
using consumer_group::Timeout;
using proto::ErrorCode;

namespace {

using MemberLookup = std::expected<Member*, ErrorCode>;

MemberLookup identify_member(const consumer_group::Group& group, std::string_view member_id,
                             std::optional<std::string_view> instance_id) {
  Member* member = instance_id ? group.find_static(*instance_id) : group.find(member_id);
  if (member == nullptr) return std::unexpected(ErrorCode::kUnknownMemberId);
  if (member->id != member_id) return std::unexpected(ErrorCode::kFencedInstanceId);
  return member;
}

// Returns the sender of a SyncGroup or Heartbeat request. It is classic and has at least one protocol.
template <class Request>
MemberLookup identify_sender(const consumer_group::Group& group, const Request& request) {
  MemberLookup found = identify_member(group, request.member_id, request.group_instance_id);
  if (!found) return found;
  const Member& member = **found;
  if (!member.is_classic() || member.metadata.classic->protocols.empty())
    return std::unexpected(ErrorCode::kUnknownMemberId);
  if (member.current.epoch != request.generation_id) return std::unexpected(ErrorCode::kIllegalGeneration);
  return found;
}

bool offers_common_protocol(const consumer_group::Group& group, const proto::JoinGroupRequest& request) {
  return std::ranges::any_of(request.protocols, [&](const auto& protocol) {
    auto found = group.classic_protocols().find(protocol.name);
    return (found == group.classic_protocols().end() ? 0 : found->second) == group.classic_member_count();
  });
}

// Fields that the request does not set keep the values of `previous`.
consumer_group::MemberMetadata joined_metadata(const Member* previous, const JoinContext& context,
                                               const proto::JoinGroupRequest& request,
                                               const EmbeddedSubscription& subscription) {
  consumer_group::MemberMetadata metadata;
  if (previous != nullptr) metadata = previous->metadata;
  if (request.group_instance_id) metadata.instance_id = std::string(*request.group_instance_id);
  if (subscription.rack_id) metadata.rack_id = subscription.rack_id;
  if (request.rebalance_timeout_ms != -1) metadata.rebalance_timeout_ms = request.rebalance_timeout_ms;
  metadata.client_id = context.client_id;
  metadata.client_host = context.client_host;
  metadata.topic_names = subscription.topics;
  metadata.regex.clear();
  metadata.classic = consumer_group::ClassicMetadata{.session_timeout_ms = request.session_timeout_ms};
  std::set<std::string_view> seen;
  for (const auto& protocol : request.protocols) {
    if (seen.insert(protocol.name).second)
      metadata.classic->protocols.push_back({std::string(protocol.name), to_blob(protocol.metadata)});
  }
  return metadata;
}

}  // namespace

void ClassicAdapter::join(consumer_group::Group& group, const JoinContext& context,
                          const proto::JoinGroupRequest& request, JoinWaiter& waiter) {
  std::string member_id(request.member_id);
  if (member_id.empty()) member_id = Uuid::from_random(environment_.random(), environment_.random()).to_string();
  if (ErrorCode error = check_join(group, request, member_id); error != ErrorCode::kNone) return waiter.reject(error);
  // The id is not remembered, because a consumer group accepts any id from a new member.
  if (request.member_id.empty() && !request.group_instance_id && context.requires_member_id())
    return waiter.reject(ErrorCode::kMemberIdRequired, member_id);

  auto generation = admit(group, context, request, member_id);
  if (!generation) return waiter.reject(generation.error());
  int64_t position = changes_.last_position(request.group_id);
  writer_.after_commit(position, [&waiter, member_id = std::move(member_id), generation = *generation,
                                  protocol = std::string(request.protocols.front().name)](ErrorCode error) {
    if (error != ErrorCode::kNone) return waiter.reject(error);
    proto::JoinGroupResponse response;
    response.member_id = member_id;
    response.generation_id = generation;
    response.protocol_type = kConsumerProtocolType;
    response.protocol_name = protocol;
    waiter.answer(response);
  });
}

ErrorCode ClassicAdapter::check_join(const consumer_group::Group& group, const proto::JoinGroupRequest& request,
                                     std::string_view member_id) const {
  const ConsumerGroupConfig& policy = migration_.policy();
  if (!policy.upgrade && !policy.downgrade) return ErrorCode::kInconsistentGroupProtocol;
  consumer_group::Status size = groups_.check_size(group, member_id, request.group_instance_id);
  if (!size.ok()) return size.error;
  if (request.protocol_type != kConsumerProtocolType || !offers_common_protocol(group, request))
    return ErrorCode::kInconsistentGroupProtocol;
  if (!request.group_instance_id || request.member_id.empty()) return ErrorCode::kNone;
  MemberLookup found = identify_member(group, member_id, request.group_instance_id);
  return found ? ErrorCode::kNone : found.error();
}

std::expected<int32_t, ErrorCode> ClassicAdapter::admit(consumer_group::Group& group, const JoinContext& context,
                                                        const proto::JoinGroupRequest& request,
                                                        std::string_view member_id) {
  auto subscription = read_subscription(request.protocols.front().metadata, *migration_.catalog());
  if (!subscription) return std::unexpected(ErrorCode::kInconsistentGroupProtocol);

  Member* previous = request.group_instance_id ? group.find_static(*request.group_instance_id) : group.find(member_id);
  bool resubscribes = previous == nullptr
                          ? !subscription->topics.empty()
                          : previous->metadata.topic_names != subscription->topics || !previous->metadata.regex.empty();
  // A static member that replaces the last member of the consumer protocol downgrades the group.
  bool downgrades = request.group_instance_id && previous != nullptr && !previous->is_classic() &&
                    group.classic_member_count() + 1 == group.members().size() &&
                    migration_.allows_downgrade(group.members().size());
  int32_t previous_group_epoch = group.epoch();
  Member* replaced = previous != nullptr && previous->id != member_id ? previous : nullptr;
  consumer_group::Status status =
      groups_.update_member(group, member_id, joined_metadata(previous, context, request, *subscription), replaced,
                            request.reason.value_or(""));
  if (!status.ok()) return std::unexpected(status.error);

  Member& member = *group.find(member_id);
  groups_.restart_session(member);
  if (!downgrades) groups_.update_target(group);
  if (!downgrades || group.target_epoch() >= group.epoch()) {
    std::vector<proto::ConsumerGroupHeartbeatRequest::TopicPartitions> owned;
    owned.reserve(subscription->owned.size());
    for (assignor::TopicAssignment& topic : subscription->owned) owned.push_back({topic.topic_id, topic.partitions});
    status = groups_.reconcile(member, std::span(owned), resubscribes);
    // A classic client does not know FENCED_MEMBER_EPOCH. UNKNOWN_MEMBER_ID also makes it drop its partitions.
    if (status.error == ErrorCode::kFencedMemberEpoch) return std::unexpected(ErrorCode::kUnknownMemberId);
    if (!status.ok()) return std::unexpected(status.error);
  }
  int32_t generation = member.current.epoch;
  // The classic group cannot continue a reconciliation, so it rebalances unless every member has reached its target.
  if (downgrades && migration_.convert_to_classic(group, {}, previous_group_epoch,
                                                  group.state() != consumer_group::GroupState::kStable)) {
    return generation;
  }
  groups_.cancel_timeout(member, Timeout::kRebalance);
  groups_.cancel_timeout(member, Timeout::kClassicJoin);
  groups_.start_timeout(member, Timeout::kClassicSync, request.rebalance_timeout_ms);
  return generation;
}

void ClassicAdapter::sync(consumer_group::Group& group, const proto::SyncGroupRequest& request, SyncWaiter& waiter) {
  MemberLookup found = identify_sender(group, request);
  if (!found) return waiter.reject(found.error());
  Member& member = **found;
  if (ErrorCode error = check_sync(member, request); error != ErrorCode::kNone) return waiter.reject(error);

  assignor::Assignment assigned;
  assigned.reserve(member.current.assigned.size());
  for (const consumer_group::OwnedTopic& topic : member.current.assigned)
    assigned.push_back({topic.topic_id, topic.partitions});
  auto bytes =
      write_assignment(std::move(assigned), member.metadata.classic->protocols.front().metadata, *migration_.catalog());
  if (!bytes) return waiter.reject(ErrorCode::kUnknownServerError);
  groups_.cancel_timeout(member, Timeout::kClassicSync);
  groups_.restart_session(member);
  // The member must not see an assignment that a crash can undo.
  int64_t position = changes_.last_position(request.group_id);
  writer_.after_commit(
      position, [&waiter, assignment = std::move(*bytes), type = std::optional<std::string>(request.protocol_type),
                 name = std::optional<std::string>(request.protocol_name)](ErrorCode error) {
        if (error != ErrorCode::kNone) return waiter.reject(error);
        proto::SyncGroupResponse response;
        response.protocol_type = type;
        response.protocol_name = name;
        response.assignment = assignment;
        waiter.answer(response);
      });
}

ErrorCode ClassicAdapter::check_sync(Member& member, const proto::SyncGroupRequest& request) {
  const std::string& protocol = member.metadata.classic->protocols.front().name;
  if ((request.protocol_type && *request.protocol_type != kConsumerProtocolType) ||
      (request.protocol_name && *request.protocol_name != protocol)) {
    return ErrorCode::kInconsistentGroupProtocol;
  }
  // A member that has to revoke partitions stays at its epoch, and it learns from this response which ones it keeps.
  if (member.current.epoch < member.group.target_epoch() && member.current.state != MemberState::kUnrevokedPartitions)
    return demand_rejoin(member);
  return ErrorCode::kNone;
}

ErrorCode ClassicAdapter::heartbeat(consumer_group::Group& group, const proto::HeartbeatRequest& request) {
  MemberLookup found = identify_sender(group, request);
  if (!found) return found.error();
  Member& member = **found;
  groups_.restart_session(member);
  // Without members of the consumer protocol, no other request would react to a departed member or a changed topic. If
  // an update fails, the next heartbeat repeats it.
  if (group.classic_member_count() == group.members().size() && writer_.write_error() == ErrorCode::kNone) {
    if (group.transient.hash_is_stale)
      groups_.update_member(group, member.id, consumer_group::MemberMetadata(member.metadata));
    groups_.update_target(group);
  }
  bool step_is_due =
      member.current.epoch < group.target_epoch() || member.current.state == MemberState::kUnrevokedPartitions ||
      (member.current.state == MemberState::kUnreleasedPartitions && !group.waits_for_unreleased_partition(member));
  return step_is_due ? demand_rejoin(member) : ErrorCode::kNone;
}

ErrorCode ClassicAdapter::demand_rejoin(Member& member) {
  if (!member.timer(Timeout::kClassicJoin).active())
    groups_.start_timeout(member, Timeout::kClassicJoin, member.metadata.rebalance_timeout_ms);
  return ErrorCode::kRebalanceInProgress;
}

void ClassicAdapter::leave(consumer_group::Group& group,
                           std::span<const proto::LeaveGroupRequest::MemberIdentity> members,
                           std::span<proto::LeaveGroupResponse::MemberResponse> responses) {
  std::vector<Member*> leaving;
  std::unordered_set<Member*> seen;
  RebalanceCause cause;
  for (size_t i = 0; i < members.size(); ++i) {
    std::string_view member_id = members[i].member_id;
    std::optional<std::string_view> instance_id = members[i].group_instance_id;
    responses[i].member_id = member_id;
    responses[i].group_instance_id = instance_id;
    // An administrator removes a static member by its instance id alone.
    if (member_id.empty() && instance_id) {
      if (const Member* named = group.find_static(*instance_id)) member_id = named->id;
    }
    MemberLookup found = identify_member(group, member_id, instance_id);
    responses[i].error_code = proto::wire(found ? ErrorCode::kNone : found.error());
    if (found && leaving.empty()) cause = leave_cause(members[i]);
    if (found && seen.insert(*found).second) leaving.push_back(*found);
  }
  if (!leaving.empty()) groups_.remove_members(group, leaving, cause);
}

}  // namespace pelton::broker::group
