// ClassicGroups: the classic group protocol over time: joining, syncing, heartbeats, leaving,
// timeouts. classic_join.cc, classic_rebalance.cc and classic_sync.cc hold the parts.
//
// Owner: the group coordinator of one partition, on its shard. Plain requests come in; answers go
// to the waiters, records to the writer. Knows neither requests of the network nor the log. What
// Kafka's coordinator keeps only in memory (members that join, generations before the assignment is
// stored) is so here too: a rebalance that a restart interrupts begins again.
//
// A pass over the members is a task of the group (group_tasks.h). Requests, timeouts and the results of writes wait
// until the task has ended, so the members do not change between its steps. The group takes its new state before the
// first response leaves.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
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

// Told of groups that came to nothing, and of records that the writer does not announce.
class GroupOwner {
 public:
  // Nobody joined the group under the ids that it gave out, and it never had a member. The group may be
  // gone after the call.
  virtual void group_unused(const ClassicGroup& group) = 0;
  // This is StateMachine::before_write(). The record has only its position and its key.
  virtual void before_write(const coordinator::ReplayedRecord& record) = 0;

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
  // The request's assignments must stay valid until the group has no task.
  void sync(const proto::SyncGroupRequest& request, SyncWaiter& waiter);
  proto::ErrorCode heartbeat(ClassicGroup& group, const proto::HeartbeatRequest& request);
  // Fills one response for each member. The caller waits for the group's task, which uses both spans, and then for
  // the group's records.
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
    void join_due() { groups.when_idle(*this, [this] { groups.join_due(*this); }); }
    void sync_due() { groups.when_idle(*this, [this] { groups.sync_due(*this); }); }

    ClassicGroups& groups;
    const uint64_t incarnation;  // a group that is deleted and made again is another one
    Timer join_timer = Timer::bind<&Entry::join_due>(this);
    Timer sync_timer = Timer::bind<&Entry::sync_due>(this);
    // The first rebalance of an empty group waits for more members, longer when more come.
    bool initial = false;
    int32_t delay_ms = 0;
    int32_t remaining_ms = 0;
    bool join_timer_paused = false;  // No member has joined in time, so the first one that does starts the timer.
    int32_t assigned_generation = -1;  // whose assignment was written last
    uint64_t rebalance_began_ns = 0;
  };
  class StaticReplacementWrite;
  using Action = std::move_only_function<void()>;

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

  // The callbacks of these four functions may refer to the group, because they are dropped if it is gone.
  // Runs `event` now, or behind the group's task and the requests that wait for it.
  void when_idle(Entry& group, Action event);
  void run_task(Entry& group, coordinator::SteppedWork task);
  // Calls `visit` for each member, which it may remove, and finally `then`. Both may run inside the call.
  void walk_members(Entry& group, std::move_only_function<void(ClassicMember&)> visit, Action then);
  // Writes the group's record with this assignment of each member. `stored` gets the result when the group is idle.
  void store(Entry& group, Blob ClassicMember::*assignment, coordinator::ErrorCallback stored);
  // Returns the units of the work budget for one member, of which a pass may read or copy `bytes`.
  static size_t member_cost(size_t bytes) { return 4 + bytes / 512; }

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
  void static_member_stored(Entry& group, const StaticReplacementWrite& write, proto::ErrorCode error);
  std::string new_member_id(std::string_view prefix);

  // --- classic_rebalance.cc ---
  void prepare_or_complete(Entry& group, const RebalanceCause& cause);
  // Members that wait for their assignment get `sync_error`.
  void prepare_rebalance(Entry& group, const RebalanceCause& cause,
                         proto::ErrorCode sync_error = proto::ErrorCode::kRebalanceInProgress);
  void await_joins(Entry& group);
  void log_completion(const Entry& group);
  void maybe_complete_join(Entry& group);
  void complete_join(Entry& group);
  void start_generation(Entry& group);
  void answer_joins(Entry& group, std::span<proto::JoinGroupResponse::JoinGroupResponseMember> members);
  void join_due(Entry& group);
  void sync_due(Entry& group);
  void session_due(Entry& group, const std::string& member_id);
  void member_gone(Entry& group, const RebalanceCause& cause);

  // --- classic_sync.cc ---
  proto::ErrorCode check_sync(const ClassicGroup& group,
                              const proto::SyncGroupRequest& request) const;
  void sync_completing(Entry& group, const proto::SyncGroupRequest& request, SyncWaiter& waiter);
  void store_assignment(Entry& group);
  void assignment_stored(Entry& group, proto::ErrorCode error);
  // Gives the member its proposed assignment, or none after an error, and responds to its waiting SyncGroup.
  void settle_assignment(ClassicGroup& group, ClassicMember& member, proto::ErrorCode error);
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
