// ClassicGroups: the classic group protocol over time: joining, syncing, heartbeats, leaving,
// timeouts. classic_join.cc, classic_rebalance.cc and classic_sync.cc hold the parts.
//
// Owner: the group coordinator of one partition, on its shard. Plain requests come in; answers go
// to the waiters, records to the writer. Knows neither requests of the network nor the log. What
// Kafka's coordinator keeps only in memory (members that join, generations before the assignment is
// stored) is so here too: a rebalance that a restart interrupts begins again.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/coordinator/classic/classic_group.h"
#include "broker/coordinator/classic/group_records.h"
#include "broker/coordinator/group_type/group_config.h"
#include "broker/coordinator/group_type/group_events.h"
#include "broker/coordinator/group_type/group_map.h"
#include "broker/coordinator/group_type/group_protocol.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "proto/messages/heartbeat.h"
#include "proto/messages/join_group.h"
#include "proto/messages/leave_group.h"
#include "proto/messages/sync_group.h"

namespace pelton::broker::group {

// Who sent a JoinGroup.
struct JoinContext {
  // From version 4, a new dynamic member first gets MEMBER_ID_REQUIRED with its id.
  bool requires_member_id() const { return version >= 4; }

  int16_t version = 0;
  std::string_view client_id;
  std::string_view client_host;  // "/127.0.0.1"
};

// An administrator may name a static member by its instance id alone.
inline RebalanceCause leave_cause(const proto::LeaveGroupRequest::MemberIdentity& member) {
  return {.reason = "member_left",
          .member_id = member.member_id.empty() ? member.group_instance_id.value_or("") : member.member_id,
          .client_reason = member.reason.value_or("")};
}

// Told of groups that came to nothing.
class GroupOwner {
 public:
  // Nobody joined the group under the ids that it gave out, and it never had a member. The group may be
  // gone after the call.
  virtual void group_unused(const ClassicGroup& group) = 0;

 protected:
  ~GroupOwner() = default;
};

class ClassicGroups final : public GroupProtocol, public SessionOwner {
 public:
  ClassicGroups(const GroupConfig& config, coordinator::Environment& environment,
                coordinator::RecordWriter& writer, MemoryGauge& memory, GroupOwner& owner, GroupMap& groups);

  // What is wrong with a JoinGroup whatever the group is; kNone: it may go to join().
  static proto::ErrorCode check_join(const GroupConfig& config,
                                     const proto::JoinGroupRequest& request);

  void join(const JoinContext& context, const proto::JoinGroupRequest& request, JoinWaiter& waiter);
  void sync(const proto::SyncGroupRequest& request, SyncWaiter& waiter);
  proto::ErrorCode heartbeat(ClassicGroup& group, const proto::HeartbeatRequest& request);
  // Fills one answer a member; the caller waits for what is pending before it answers.
  proto::ErrorCode leave(std::string_view group_id,
                         std::span<const proto::LeaveGroupRequest::MemberIdentity> members,
                         std::span<proto::LeaveGroupResponse::MemberResponse> answers);
  // A member that commits offsets is alive.
  void keep_alive(ClassicGroup& group, std::string_view member_id);

  ClassicGroup* find(std::string_view group_id) const { return entry(group_id); }
  auto all() const { return groups_.all<ClassicGroup>(); }
  // Adds a group without members and writes no record. No group may have the id.
  ClassicGroup& put(std::string_view group_id, GroupState state = GroupState::kEmpty);
  // Starts the sessions of a stable group that a downgrade has just created.
  void resume(std::string_view group_id, bool rebalance);

  // --- GroupProtocol ---
  bool owns_record(int16_t type) const override;
  bool replay(const coordinator::ReplayedRecord& record, int16_t type) override;
  void loaded() override;
  void unloaded(proto::ErrorCode error) override;
  void topics_changed(const TopicChanges&) override {}  // The group's leader watches the topics.

 private:
  // A group and its timers. Every classic group in the map is an Entry.
  struct Entry final : ClassicGroup {
    Entry(ClassicGroups& owner, std::string id, GroupState state, int64_t now_ms)
        : ClassicGroup(owner, owner.memory_, std::move(id), state, now_ms),
          groups(owner),
          incarnation(++owner.incarnations_) {}
    void join_due() { groups.join_due(*this); }
    void sync_due() { groups.sync_due(*this); }

    ClassicGroups& groups;
    const uint64_t incarnation;  // a group that is deleted and made again is another one
    Timer join_timer = Timer::bind<&Entry::join_due>(this);
    Timer sync_timer = Timer::bind<&Entry::sync_due>(this);
    // The first rebalance of an empty group waits for more members, longer when more come.
    bool initial = false;
    int32_t delay_ms = 0;
    int32_t remaining_ms = 0;
    int32_t sync_generation = 0;
    int32_t assigned_generation = -1;  // whose assignment was written last
    uint64_t rebalance_began_ns = 0;
  };
  class AssignmentWrite;
  class StaticReplacementWrite;
  friend class AssignmentWrite;
  friend class StaticReplacementWrite;

  Entry* entry(std::string_view group_id) const { return group_cast<Entry>(groups_.find(group_id)); }
  // The same unless the group is another one by now.
  Entry* entry(std::string_view group_id, uint64_t incarnation) const;
  Entry& create(std::string_view group_id, GroupState state = GroupState::kEmpty);
  // A rebalance starts unless its reason is empty.
  void resume(Entry& group, std::string_view rebalance_reason);
  int64_t now_ms() { return environment_.wall_ms(); }
  void start_timer(Timer& timer, int64_t delay_ms);
  void start_session(ClassicMember& member) { start_session(member, member.session_timeout_ms); }
  void start_session(ClassicMember& member, int32_t timeout_ms);
  void session_expired(std::string group_id, std::string member_id) override;

  // --- classic_join.cc ---
  struct Join {
    RebalanceCause cause(std::string_view reason, const ClassicMember& member) const {
      return {reason, member.id(), context.client_id, context.client_host, request.reason.value_or("")};
    }

    const JoinContext& context;
    const proto::JoinGroupRequest& request;
    JoinWaiter& waiter;
  };
  bool accepts(const ClassicGroup& group, std::string_view member_id) const;
  bool memory_admits(const Entry* group, const proto::JoinGroupRequest& request);
  void join_new(Entry& group, const Join& join);
  void join_new_dynamic(Entry& group, const Join& join, std::string new_id);
  void join_existing(Entry& group, const Join& join);
  void rejoin(Entry& group, ClassicMember& member, const Join& join);
  void add_member(Entry& group, const Join& join, std::string member_id);
  void update_member(Entry& group, ClassicMember& member, const Join& join);
  void replace_static_member(Entry& group, const Join& join, ClassicMember& old,
                             std::string new_id);
  void static_member_stored(const StaticReplacementWrite& write, proto::ErrorCode error);
  std::string new_member_id(std::string_view prefix);

  // --- classic_rebalance.cc ---
  void prepare_or_complete(Entry& group, const RebalanceCause& cause);
  void prepare_rebalance(Entry& group, const RebalanceCause& cause);
  void log_completion(const Entry& group);
  void maybe_complete_join(Entry& group);
  void complete_join(Entry& group);
  void answer_joins(Entry& group);
  void join_due(Entry& group);
  void sync_due(Entry& group);
  void member_gone(Entry& group, const RebalanceCause& cause);

  // --- classic_sync.cc ---
  proto::ErrorCode check_sync(const ClassicGroup& group,
                              const proto::SyncGroupRequest& request) const;
  void sync_completing(Entry& group, const proto::SyncGroupRequest& request, SyncWaiter& waiter);
  void assignment_stored(AssignmentWrite& write, proto::ErrorCode error);
  void propagate_assignment(ClassicGroup& group, proto::ErrorCode error);
  void sync_received(Entry& group, ClassicMember& member);
  proto::ErrorCode leave_one(Entry& group, const proto::LeaveGroupRequest::MemberIdentity& member);

  const GroupConfig& config_;
  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  MemoryGauge& memory_;
  GroupOwner& owner_;
  uint64_t incarnations_ = 0;
  GroupMap& groups_;
  RecordBuffer records_;
};

}  // namespace pelton::broker::group
