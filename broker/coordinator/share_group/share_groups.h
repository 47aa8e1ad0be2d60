// The share groups (KIP-932) of one partition of __consumer_offsets: their members, their assignments, and the list of
// partitions for which the share coordinator holds their state.
//
// The group coordinator owns it, on one shard. Every step writes its records and replays them before it returns, and
// the log is a valid state after each step. The caller responds when the group's records are committed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/consumer/protocol_helpers.h"
#include "broker/coordinator/group_type/group_events.h"
#include "broker/coordinator/group_type/group_map.h"
#include "broker/coordinator/group_type/group_protocol.h"
#include "broker/coordinator/group_type/topic_directory.h"
#include "broker/coordinator/share_group/group.h"
#include "broker/coordinator/share_group/records.h"
#include "broker/coordinator/share_group/state_calls.h"
#include "reactor/base/log.h"

namespace pelton::proto {
struct ShareGroupHeartbeatRequest;
}

namespace pelton::broker {
struct ShareSettings;
}

namespace pelton::broker::share_group {

using consumer_group::Status;

struct Client {
  std::string_view id;
  std::string_view host;
};

struct HeartbeatResult {
  Status status;
  int32_t member_epoch = 0;
  int32_t heartbeat_interval_ms = 0;
  std::optional<assignor::Assignment> assignment;
};

// Checks the fields of a request, without the state of its group.
Status validate_heartbeat(const proto::ShareGroupHeartbeatRequest& request);

class ShareGroups final : public group::GroupProtocol, private GroupListener {
 public:
  // It runs once, possibly inside the call that receives it. If the status is ok, each call has its result, and the
  // records of the outcome are written but not yet committed. Otherwise the coordinator may have been unloaded.
  using ChangeCallback = std::move_only_function<void(const Status& status, std::span<const PartitionCall> calls)>;

  // All arguments outlive it.
  ShareGroups(const group::TopicDirectory& directory, coordinator::Environment& environment,
              coordinator::RecordWriter& writer, MemoryGauge& memory, group::GroupMap& groups,
              share::ShareStateChannel& channel)
      : directory_(directory),
        environment_(environment),
        writer_(writer),
        memory_(memory),
        groups_(groups),
        channel_(channel) {}

  Group* find(std::string_view group_id) const { return group::group_cast<Group>(groups_.find(group_id)); }
  // Returns the error for a group id that find() does not know.
  Status group_not_found(std::string_view group_id) const;

  // The request has passed validate_heartbeat().
  HeartbeatResult heartbeat(const proto::ShareGroupHeartbeatRequest& request, const Client& client);

  // Sets the start offsets of an empty group, which it creates if necessary. The calls name distinct partitions of the
  // current catalog, sorted by topic id and index.
  void alter_offsets(std::string_view group_id, std::vector<PartitionCall> calls, ChangeCallback done);
  // Deletes the state that an empty group has for these distinct topics. Topics without state get no calls.
  void delete_state(std::string_view group_id, std::span<const Uuid> topic_ids, ChangeCallback done);

  // Returns true if the group has no members and no state, so that its tombstones leave nothing behind.
  bool is_unused(const Group& group) const;
  // Returns false if deleted topics cannot affect any group.
  bool has_had_groups() const { return has_had_groups_; }
  // Adds the record that removes deleted topics from the group. The share coordinator deletes their state itself.
  void forget_deleted_topics(const Group& group, RecordBuffer& records) const;

  // --- group::GroupProtocol ---
  bool owns_record(int16_t type) const override;
  bool replay(const coordinator::ReplayedRecord& record, int16_t type) override;
  void loaded() override;
  void unloaded(proto::ErrorCode error) override;
  void topics_changed(const TopicChanges& changes) override;

 private:
  using Request = proto::ShareGroupHeartbeatRequest;
  struct TargetJob;

  // A group has at most one change of its state in flight, because the share coordinator's calls are not ordered.
  struct StateChange {
    std::unique_ptr<StateCalls> calls;
    bool excludes_members = false;  // An administrator has requested the change, which requires an empty group.
    ChangeCallback done;
  };

  // heartbeat.cc
  Status check_sender(const Group* group, const Request& request) const;
  Status update_member(const Group* group, const Request& request, const MemberMetadata& metadata);
  void remove_member(Member& member, std::string_view reason);
  // Moves the member to its target. Returns whether its partitions have changed.
  bool reconcile(Member& member, bool drop_unsubscribed);
  int32_t next_heartbeat_ms(const Member& member, const ShareSettings& settings) const;

  // target.cc
  // Raises the group epoch if the topics or the initialized partitions need a new target, unless `raised` says that
  // this step has already raised it.
  void refresh_epoch(Group& group, bool raised);
  bool has_unassigned_partition(const Group& group) const;
  // Returns the initialized partitions of the subscribed topics.
  assignor::Assignment assignable_partitions(const Group& group) const;
  bool awaits_state(const Group& group) const;
  // Returns the time until the assignment interval allows the next target.
  int64_t interval_left_ms(const Group& group, const ShareSettings& settings) const;
  void update_target(Group& group, const ShareSettings& settings);
  std::shared_ptr<TargetJob> make_job(const Group& group) const;
  void store_target(Group& group, const TargetJob& job);
  void note_rebalance(Group& group, int32_t epoch, const group::RebalanceCause& cause);
  void note_progress(Group& group);

  // state_changes.cc
  void initialize_partitions(Group& group, const ShareSettings& settings);
  void initialization_ended(Group& group, const Status& status, std::span<const PartitionCall> calls);
  Status check_administration(const Group* group) const;
  void begin_initialization(std::string_view group_id, std::vector<PartitionCall> calls, bool raise_epoch,
                            bool excludes_members, ChangeCallback done);
  // The calls start when `records`, which announce them, are committed.
  void begin_change(std::string_view group_id, const RecordBuffer& records, StateChange change);
  void end_change(const std::string& group_id, proto::ErrorCode error);

  // replay.cc
  template <class Key, class Value>
  bool replay_as(const coordinator::ReplayedRecord& record);
  Group& find_or_add(std::string_view group_id);

  // share_groups.cc
  const CatalogSnapshot& catalog() const { return *directory_.catalog(); }
  // Writes and replays the records as one batch. Returns false, and changes nothing, if they are too large.
  bool write(const RecordBuffer& records);
  void start_session(Member& member, int32_t timeout_ms);
  void session_expired(Member& member) override;
  void subscription_changed(Group& group, const std::string& topic, bool subscribed) override;

  const group::TopicDirectory& directory_;
  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  MemoryGauge& memory_;
  group::GroupMap& groups_;
  share::ShareStateChannel& channel_;
  consumer_group::TopicIndex<Group> groups_by_topic_;
  std::map<std::string, StateChange, std::less<>> changes_;  // The key is the group id.
  bool has_had_groups_ = false;
  uint64_t replayed_records_ = 0;
  uint64_t last_job_ = 0;
  LogLimiter failure_log_;
  // The callbacks of worker jobs hold it weakly, because they can outlive this object. The first job creates it.
  std::shared_ptr<ShareGroups*> self_;
};

}  // namespace pelton::broker::share_group
