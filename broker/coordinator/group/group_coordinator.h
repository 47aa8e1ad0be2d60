// The state machine of one partition of __consumer_offsets: the groups of all types and committed offsets. A
// group id names at most one group. It can be tested without a network and a log.
// group_routing.cc, group_replay.cc, group_reads.cc, group_offsets.cc, group_deletion.cc and group_sweep.cc hold the
// parts.
//
// Owner: the coordinator partition, on its shard.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "broker/coordinator/classic/classic_groups.h"
#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/group/classic_adapter.h"
#include "broker/coordinator/group/committed_offsets.h"
#include "broker/coordinator/group/group_migration.h"
#include "broker/coordinator/group/offset_records.h"
#include "broker/coordinator/group/offset_store.h"
#include "broker/coordinator/group/offset_verifier.h"
#include "broker/coordinator/group_type/topic_directory.h"
#include "broker/coordinator/group_type/group.h"
#include "broker/coordinator/group_type/group_config.h"
#include "broker/coordinator/group_type/group_map.h"
#include "broker/coordinator/group_type/group_protocol.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "broker/coordinator/share_group/share_groups.h"
#include "broker/coordinator/streams/streams_groups.h"

namespace pelton::broker::group {

// One partition of an OffsetCommit; topics were checked against the catalog before.
struct OffsetCommitPartition {
  std::string_view topic;
  Uuid topic_id;
  int32_t partition = 0;
  int64_t offset = 0;
  int32_t leader_epoch = -1;
  std::optional<std::string_view> metadata;
  int16_t* error_code = nullptr;  // where the partition's answer goes
};

struct OffsetCommit {
  int16_t version = 0;
  std::string_view group_id;
  int32_t generation = -1;
  std::string_view member_id;
  std::optional<std::string_view> instance_id;
  int64_t retention_ms = -1;
  std::span<const OffsetCommitPartition> partitions;
  std::optional<coordinator::Producer> producer;  // TxnOffsetCommit sets it, after OffsetVerifier::verify().
};

// One partition of an OffsetDelete.
struct OffsetDeletePartition {
  std::string_view topic;
  int32_t partition = 0;
  int16_t* error_code = nullptr;
};

class GroupCoordinator final : public coordinator::StateMachine, public GroupOwner {
 public:
  // All outlive it.
  GroupCoordinator(const GroupConfig& config, coordinator::Environment& environment,
                   coordinator::RecordWriter& writer, MemoryGauge& memory,
                   const TopicDirectory& directory, share::ShareStateChannel& share_states);

  ClassicGroups& groups() { return groups_; }
  consumer_group::ConsumerGroups& consumer_groups() { return consumer_groups_; }
  share_group::ShareGroups& share_groups() { return share_groups_; }
  streams_group::StreamsGroups& streams_groups() { return streams_groups_; }
  const Group* find_group(std::string_view group_id) const { return all_groups_.find(group_id); }
  // Returns the group with the smallest id above `after`, or the first group.
  const Group* next_group(std::optional<std::string_view> after) const { return all_groups_.next(after); }
  const OffsetStore& offsets() const { return offsets_; }
  // A request must wait here while its group is busy. The functions below otherwise finish the group's task at once.
  GroupTasks& tasks() { return all_groups_.tasks(); }
  OffsetVerifier& verifier() { return verifier_; }

  // --- The functions above also show uncommitted records. These are for responses ---
  const CommittedOffsets& committed_offsets() const { return committed_offsets_; }
  CommittedOffsets& committed_offsets() { return committed_offsets_; }
  // Returns the position of the group's last uncommitted record that is not an offset, or -1.
  int64_t last_group_change(std::string_view group_id) const { return group_changes_.last_position(group_id); }
  // Returns false while the creation, deletion or conversion of the group is not committed.
  bool type_is_committed(std::string_view group_id) const;
  // Calls `then` when the group's present state is committed, or at once with an error if that will take long.
  void confirm_description(std::string_view group_id, coordinator::Continuation& then);
  // The views are valid until the next record is written or committed.
  struct ListEntry {
    std::string_view id;
    std::optional<GroupStatus> status;  // It has no value if the group's creation is not committed.
    std::string_view protocol_type;
  };
  // Returns the committed state of the first group id after `after`.
  std::optional<ListEntry> next_list_entry(std::optional<std::string_view> after) const;

  // An error of the whole commit is returned, `then` is not called. Otherwise each partition has
  // its error code, and `then` is told when what could be committed is. A commit that takes several
  // steps reports every error to `then`, and its views must stay valid until then.
  proto::ErrorCode commit_offsets(const OffsetCommit& commit, coordinator::Continuation& then);
  // Writes the marker, which commits or discards the pending offsets of its producer.
  void complete_transaction(const coordinator::Marker& marker, coordinator::Continuation& then);

  // --- The classic protocol, for classic groups and consumer groups ---
  void join(const JoinContext& context, const proto::JoinGroupRequest& request, JoinWaiter& waiter);
  void sync(const proto::SyncGroupRequest& request, SyncWaiter& waiter);
  proto::ErrorCode heartbeat(const proto::HeartbeatRequest& request);
  // Fills one response for each member, or returns an error. The caller then waits for the group's task and records.
  proto::ErrorCode leave(std::string_view group_id, std::span<const proto::LeaveGroupRequest::MemberIdentity> members,
                         std::span<proto::LeaveGroupResponse::MemberResponse> responses);

  // --- deletion. With kNone tombstones are written; whoever answers waits for what is pending ---
  // kGroupIdNotFound, kNonEmptyGroup. A share group that has state counts as not empty.
  proto::ErrorCode delete_group(std::string_view group_id);
  // Deletes the state of a share group first. `then` is called when the tombstones are committed, or with an error.
  void delete_group_and_state(std::string_view group_id, coordinator::Continuation& then);
  // Returns an error of the whole request without calling `then`. Otherwise each partition gets its error code, and
  // `then` is called when the tombstones are committed. The views must stay valid until then.
  proto::ErrorCode delete_offsets(std::string_view group_id, std::span<const OffsetDeletePartition> partitions,
                                  coordinator::Continuation& then);

  // --- sweeps: looks at all groups, as deferred work ---
  // Offsets that have expired, and groups that are left with nothing.
  void expire_offsets() { start_sweep(Sweep::kExpiry); }
  // Topics are gone: so are, a little later, the offsets of their groups.
  void topics_deleted() { start_sweep(Sweep::kTopics); }
  // Call it after each new catalog.
  void topics_changed(const TopicChanges& changes);
  // Memory is short: groups without members and offsets go now.
  void relieve() { start_sweep(Sweep::kUnused); }

  // --- coordinator::StateMachine ---
  bool replay(const coordinator::ReplayedRecord& record) override;
  void replay_transaction_end(int64_t producer_id, bool committed) override;
  void before_write(const coordinator::ReplayedRecord& record) override;
  void before_marker(int64_t producer_id, int64_t position) override;
  void committed(int64_t end) override;
  void loaded() override;
  void unloaded(proto::ErrorCode error) override;

 private:
  // --- GroupOwner ---
  void group_unused(const ClassicGroup& group) override;

  // group_replay.cc
  bool replay_offset(const coordinator::ReplayedRecord& record, int16_t type);
  void note_foreign_record(const coordinator::ReplayedRecord& record);

  // group_reads.cc
  void before_group_change(std::string_view group_id, int64_t position);

  // group_offsets.cc
  struct CommitProgress {
    int64_t now_ms = 0;
    size_t checked = 0;        // The group has accepted this many of the commit's partitions.
    size_t next = 0;           // It is the first partition whose record has not been added.
    size_t allowed_bytes = 0;  // The records may take this much.
    size_t growth = 0;         // The offsets need this much more memory.
  };
  proto::ErrorCode check_committer(const OffsetCommit& commit) const;
  // Returns the error of the whole commit, or no value if `step` must yield.
  std::optional<proto::ErrorCode> check_partitions(const OffsetCommit& commit, CommitProgress& progress,
                                                   WorkStep* step) const;
  size_t memory_growth(const OffsetCommit& commit, const OffsetCommitPartition& partition) const;
  // Adds the records, and returns the error of the whole commit. Returns no value if `step` must yield.
  std::optional<proto::ErrorCode> prepare_commit(const OffsetCommit& commit, CommitProgress& progress,
                                                 RecordBuffer& records, WorkStep* step);
  void commit_in_steps(const OffsetCommit& commit, CommitProgress progress, coordinator::Continuation& then);
  // Call it before a marker of the producer may be written.
  void finish_tasks_of(int64_t producer_id);

  // group_deletion.cc
  using OffsetFilter = std::function<bool(std::string_view topic, int32_t partition, const CommittedOffset& offset)>;
  // A tombstone is written and replayed in 2 to 3 us. That time is measured only after a step has collected them all.
  static constexpr size_t kTombstoneCost = 16;
  proto::ErrorCode check_deletion(std::string_view group_id) const;
  // Writes the tombstones of the group and of the offsets that it still has.
  proto::ErrorCode write_deletion(std::string_view group_id);
  // Deletes the offsets that `filter` selects, from `cursor` on, until `step` must yield. Returns true at the end.
  bool remove_offsets(std::string_view group_id, OffsetCursor& cursor, WorkStep& step, const OffsetFilter& filter);
  // Writes and clears records_. Returns false if a record was too large.
  bool write_tombstones();

  // group_sweep.cc
  enum Sweep : unsigned { kExpiry = 1, kTopics = 2, kUnused = 4 };
  struct GroupSweep {
    std::string group_id;
    OffsetCursor cursor;
    size_t expired_offsets = 0;
    bool keeps_offsets = false;
  };
  void start_sweep(Sweep what);
  void sweep_later();
  void sweep_some();
  // Continues the sweep of a group that was busy, or whose offsets take several steps.
  void sweep_as_task(GroupSweep sweep);
  // Returns true when it has finished with the group.
  bool sweep_group(GroupSweep& sweep, WorkStep& step);
  // Returns true if the current sweep may expire the group and its offsets.
  bool expires(const Group& group) const;
  bool sweep_offsets(const Group& group, GroupSweep& sweep, WorkStep& step);
  void sweep_share_group(const share_group::Group& group);
  void forget_lost_topics(const Group& group, const TopicOffsets& topics);
  void expiry_due();
  void start_expiry_timer();

  const GroupConfig& config_;
  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  MemoryGauge& memory_;
  const TopicDirectory& directory_;
  GroupMap all_groups_{[this](std::string_view id) { return offsets_.find(id) != nullptr; }};
  ClassicGroups groups_;
  OffsetStore offsets_;
  CommittedOffsets committed_offsets_{offsets_, environment_};
  GroupChanges group_changes_;
  GroupMigration migration_;
  consumer_group::ConsumerGroups consumer_groups_;
  share_group::ShareGroups share_groups_;
  streams_group::StreamsGroups streams_groups_;
  const std::array<GroupProtocol*, 4> protocols_{&groups_, &consumer_groups_, &share_groups_, &streams_groups_};
  ClassicAdapter adapter_;
  OffsetVerifier verifier_{writer_};
  RecordBuffer records_;
  // These are the keys of live records of unknown types, by group id. Such a group and its offsets never expire here,
  // because it may have members, and the tombstone of a classic group would remove it from a broker that knows it.
  std::map<std::string, std::set<std::string>, std::less<>> foreign_keys_;
  bool warned_of_unknown_type_ = false;
  Timer expiry_timer_ = Timer::bind<&GroupCoordinator::expiry_due>(this);

  // The sweep that is under way; what is asked for meanwhile follows it.
  unsigned sweeping_ = 0;
  unsigned wanted_ = 0;
  std::optional<std::string> swept_to_;
  Timer sweep_timer_ = Timer::bind<&GroupCoordinator::sweep_later>(this);
  DeferredWork sweep_work_ = DeferredWork::bind<&GroupCoordinator::sweep_some>(this);
};

}  // namespace pelton::broker::group
