// Routes the requests of the classic protocol. Consumer groups accept them too, and other group types do not.
#include "broker/coordinator/group/group_coordinator.h"

namespace pelton::broker::group {

void GroupCoordinator::join(const JoinContext& context, const proto::JoinGroupRequest& request, JoinWaiter& waiter) {
  tasks().finish(request.group_id);
  // Only a classic group that exists can be joined without a record.
  if (proto::ErrorCode error = writer_.write_error();
      error != proto::ErrorCode::kNone && groups_.find(request.group_id) == nullptr) {
    return waiter.reject(error, request.member_id);
  }
  Group* group = all_groups_.find(request.group_id);
  auto* consumer = group_cast<consumer_group::Group>(group);
  if (consumer != nullptr && !consumer->empty()) return adapter_.join(*consumer, context, request, waiter);
  const bool gives_way = consumer != nullptr || (group_cast<streams_group::Group>(group) != nullptr && group->empty());
  if (!gives_way) return groups_.join(context, request, waiter);

  // An empty consumer group or streams group gives way to a classic group under every migration policy.
  if (!request.member_id.empty()) return waiter.reject(proto::ErrorCode::kUnknownMemberId, request.member_id);
  RecordBuffer tombstones;
  group->add_tombstones(tombstones);
  if (!writer_.write_each(tombstones)) return waiter.reject(proto::ErrorCode::kUnknownServerError);
  const std::string group_id(request.group_id);  // The response ends the life of the request.
  groups_.join(context, request, waiter);
  // If the join was rejected, the offsets still need a group through which they are listed, deleted and expired.
  bool has_offsets = offsets_.find(group_id) != nullptr || offsets_.has_pending(group_id);
  if (!has_offsets || find_group(group_id) != nullptr) return;
  RecordBuffer created;
  add_new_group(created, groups_.put(group_id));
  writer_.write(created, coordinator::Replay::kNo, nullptr);
}

void GroupCoordinator::sync(const proto::SyncGroupRequest& request, SyncWaiter& waiter) {
  tasks().finish(request.group_id);
  consumer_group::Group* group = consumer_groups_.find(request.group_id);
  return group != nullptr ? adapter_.sync(*group, request, waiter) : groups_.sync(request, waiter);
}

proto::ErrorCode GroupCoordinator::heartbeat(const proto::HeartbeatRequest& request) {
  tasks().finish(request.group_id);
  Group* group = all_groups_.find(request.group_id);
  if (auto* classic = group_cast<ClassicGroup>(group)) return groups_.heartbeat(*classic, request);
  if (auto* consumer = group_cast<consumer_group::Group>(group)) return adapter_.heartbeat(*consumer, request);
  return proto::ErrorCode::kUnknownMemberId;
}

proto::ErrorCode GroupCoordinator::leave(std::string_view group_id,
                                         std::span<const proto::LeaveGroupRequest::MemberIdentity> members,
                                         std::span<proto::LeaveGroupResponse::MemberResponse> responses) {
  tasks().finish(group_id);
  consumer_group::Group* group = consumer_groups_.find(group_id);
  if (group == nullptr) return groups_.leave(group_id, members, responses);
  proto::ErrorCode error = writer_.write_error();
  if (error == proto::ErrorCode::kNone) adapter_.leave(*group, members, responses);
  return error;
}

}  // namespace pelton::broker::group
