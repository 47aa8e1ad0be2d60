// The share groups (KIP-932) of one partition of __consumer_offsets: their members, their assignments, and the list of
// partitions for which the share coordinator holds their state.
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

#include "broker/coordinator/group_type/topic_directory.h"
#include "broker/coordinator/modern/protocol.h"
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

using modern::Status;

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

class ShareGroups final : public modern::ModernProtocol<Traits> {
 public:
  // It runs once, possibly inside the call that receives it. If the status is ok, each call has its result, and the
  // records of the outcome are written but not yet committed. Otherwise the coordinator may have been unloaded.
  using ChangeCallback = std::move_only_function<void(const Status& status, std::span<const PartitionCall> calls)>;

  // All arguments outlive it.
  ShareGroups(const group::TopicDirectory& directory, coordinator::Environment& environment,
              coordinator::RecordWriter& writer, MemoryGauge& memory, group::GroupMap& groups,
              share::ShareStateChannel& channel)
      : ModernProtocol(environment, writer, memory, groups), directory_(directory), channel_(channel) {}

  // The request has passed validate_heartbeat().
  HeartbeatResult heartbeat(const proto::ShareGroupHeartbeatRequest& request, const Client& client);

  // Sets the start offsets of an empty group, which it creates if necessary. The calls name distinct partitions of the
  // current catalog, sorted by topic id and index.
  void alter_offsets(std::string_view group_id, std::vector<PartitionCall> calls, ChangeCallback done);
  // Deletes the state that an empty group has for these distinct topics. Topics without state get no calls.
  void delete_state(std::string_view group_id, std::span<const Uuid> topic_ids, ChangeCallback done);

  // Returns true if the group has no members and no state, so that its tombstones leave nothing behind.
  bool is_unused(const Group& group) const;
  // Adds the record that removes deleted topics from the group. The share coordinator deletes their state itself.
  void forget_deleted_topics(const Group& group, RecordBuffer& records) const;

  // --- group::GroupProtocol ---
  bool owns_record(int16_t type) const override;
  bool replay(const coordinator::ReplayedRecord& record, int16_t type) override;
  void loaded() override;
  void unloaded(proto::ErrorCode error) override;

 private:
  using Request = proto::ShareGroupHeartbeatRequest;
  struct TargetComputation;

  // A group has at most one change of its state in flight, because the share coordinator's calls are not ordered.
  struct StateChange {
    std::unique_ptr<StateCalls> calls;
    bool excludes_members = false;  // An administrator has requested the change, which requires an empty group.
    ChangeCallback done;
  };

  // heartbeat.cc
  Status check_sender(const Group* group, const Request& request) const;
  Status update_member(const Group* group, const Request& request, const MemberMetadata& metadata);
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
  std::shared_ptr<TargetComputation> make_job(const Group& group) const;

  // state_changes.cc
  void initialize_partitions(Group& group, const ShareSettings& settings);
  void initialization_ended(Group& group, const Status& status, std::span<const PartitionCall> calls);
  Status check_administration(const Group* group) const;
  void begin_initialization(std::string_view group_id, std::vector<PartitionCall> calls, bool raise_epoch,
                            bool excludes_members, ChangeCallback done);
  // The calls start when `records`, which announce them, are committed.
  void begin_change(std::string_view group_id, const RecordBuffer& records, StateChange change);
  void end_change(const std::string& group_id, proto::ErrorCode error);

  // --- modern::ModernProtocol ---
  const CatalogSnapshot& catalog() const override { return *directory_.catalog(); }
  int32_t max_size() const override { return catalog().broker_config()->share_groups.max_size; }
  std::string_view assignor_name(const Group& group) const override;
  void remove_member(Member& member, std::string_view reason) override;
  void target_stored(Group& group) override;
  void topic_use_changed(Group& group, std::string_view topic, bool used) override;

  const group::TopicDirectory& directory_;
  share::ShareStateChannel& channel_;
  std::map<std::string, StateChange, std::less<>> changes_;  // The key is the group id.
  LogLimiter failure_log_;
};

}  // namespace pelton::broker::share_group
