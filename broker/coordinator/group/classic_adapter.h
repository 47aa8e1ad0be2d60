// Serves JoinGroup, SyncGroup, Heartbeat and LeaveGroup for the classic members of consumer groups.
//
// The generation is the member epoch. JoinGroup takes one reconciliation step, SyncGroup returns the member's
// partitions, and Heartbeat returns REBALANCE_IN_PROGRESS when another step is due. No member is the leader.
//
// The group coordinator of one partition owns it, on one shard.
//
// If only classic members remain, their heartbeats also start the next assignment. The partitions of a departed member
// would otherwise stay unassigned until some member joins.
#pragma once

#include <cstdint>
#include <expected>
#include <span>
#include <string_view>

#include "broker/coordinator/classic/classic_groups.h"
#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/group/group_migration.h"
#include "broker/coordinator/group_type/group.h"

namespace pelton::broker::group {

class ClassicAdapter {
 public:
  // All arguments outlive it.
  ClassicAdapter(coordinator::Environment& environment, coordinator::RecordWriter& writer,
                 consumer_group::ConsumerGroups& groups, GroupMigration& migration, const GroupChanges& changes)
      : environment_(environment), writer_(writer), groups_(groups), migration_(migration), changes_(changes) {}

  // join() and leave() may downgrade the group, which destroys it.
  void join(consumer_group::Group& group, const JoinContext& context, const proto::JoinGroupRequest& request,
            JoinWaiter& waiter);
  void sync(consumer_group::Group& group, const proto::SyncGroupRequest& request, SyncWaiter& waiter);
  proto::ErrorCode heartbeat(consumer_group::Group& group, const proto::HeartbeatRequest& request);
  void leave(consumer_group::Group& group, std::span<const proto::LeaveGroupRequest::MemberIdentity> members,
             std::span<proto::LeaveGroupResponse::MemberResponse> responses);

 private:
  proto::ErrorCode check_join(const consumer_group::Group& group, const proto::JoinGroupRequest& request,
                              std::string_view member_id) const;
  // Returns the member's generation, or the error that rejects it.
  std::expected<int32_t, proto::ErrorCode> admit(consumer_group::Group& group, const JoinContext& context,
                                                 const proto::JoinGroupRequest& request, std::string_view member_id);
  proto::ErrorCode check_sync(consumer_group::Member& member, const proto::SyncGroupRequest& request);
  // Starts the time within which the member has to send JoinGroup, unless it is already running.
  proto::ErrorCode demand_rejoin(consumer_group::Member& member);

  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  consumer_group::ConsumerGroups& groups_;
  GroupMigration& migration_;
  const GroupChanges& changes_;
};

}  // namespace pelton::broker::group
