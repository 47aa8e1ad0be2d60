// The state of one streams group (KIP-1071), with the indexes that keep a heartbeat independent of the group's size.
//
// The GroupMap owns it. The setters are called only by the replay of records. They accept records in any order,
// because compaction removes some of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>

#include "broker/coordinator/consumer/protocol_helpers.h"
#include "broker/coordinator/group_type/group.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/streams/configured_topology.h"
#include "broker/coordinator/streams/member.h"
#include "broker/coordinator/streams/topology.h"

namespace pelton::broker::streams_group {

using consumer_group::TextMap;

inline constexpr int32_t kInitialEpoch = 1;

enum class GroupState : uint8_t { kEmpty, kNotReady, kAssigning, kReconciling, kStable };
// Returns the names that Kafka's responses use, in the order of GroupState.
std::span<const std::string_view> all_states();

// The content of a StreamsGroupMetadata record.
struct GroupMetadata {
  int32_t epoch = kInitialEpoch;
  int64_t metadata_hash = 0;
  int32_t validated_topology_epoch = -1;  // It is the topology's epoch while all of its topics exist and fit.
  Properties assignment_configs;
  // Apache Kafka's plug-in for topology descriptions uses these two. Pelton only preserves them.
  int32_t stored_description_epoch = -1;
  int32_t failed_description_epoch = -1;

  friend bool operator==(const GroupMetadata&, const GroupMetadata&) = default;
};

class GroupListener : public TimeoutListener {
 public:
  virtual const CatalogSnapshot& catalog() const = 0;
  // Reports that the group has gained or lost the topology.
  virtual void topology_changed(Group& group, const Topology& topology, bool added) = 0;

 protected:
  ~GroupListener() = default;
};

struct EndpointList;

class Group final : public group::Group {
 public:
  using Members = std::map<std::string_view, std::unique_ptr<Member>>;

  static constexpr group::GroupType kType = group::GroupType::kStreams;

  Group(std::string id, GroupListener& listener, MemoryGauge& memory);

  const GroupMetadata& metadata() const { return metadata_; }
  int32_t epoch() const { return metadata_.epoch; }
  int32_t target_epoch() const { return target_epoch_; }
  int64_t target_timestamp_ms() const { return target_timestamp_ms_; }
  // It is null only if the log has lost the topology's record.
  const std::shared_ptr<const Topology>& topology() const { return topology_; }
  GroupState state() const;

  const Members& members() const { return members_; }  // These are sorted by id.
  Member* find(std::string_view member_id) const;
  Member* find_static(std::string_view instance_id) const;
  const SharedTasks& target_of(std::string_view member_id) const;  // It is never null.
  const TextMap<SharedTasks>& targets() const { return targets_; }
  // Returns false if another member is active for a task that `member` wants as active, or if another member of the
  // same process holds the task in any role. A member holds a task until it has confirmed the revocation.
  bool is_free_for(const Member& member, const Task& task, Role role) const;

  // The memory limit has admitted a target with this many active tasks. Their memory is reserved until members hold
  // them, because otherwise the same free memory would admit the targets of many groups.
  size_t admitted_tasks() const { return admitted_tasks_; }
  void set_admitted_tasks(size_t tasks);

  // Returns the endpoints of all members with their partitions, or null if the list is too large for a response.
  std::shared_ptr<const EndpointList> endpoints();
  // Members whose endpoint information has another epoch receive the list again.
  void endpoints_changed();

  // --- group::Group ---
  group::GroupStatus status() const override { return {kType, all_states()[static_cast<size_t>(state())]}; }
  std::string_view listed_protocol_type() const override { return to_string(kType); }
  bool empty() const override { return members_.empty(); }
  size_t member_count() const override { return members_.size(); }
  std::optional<std::string_view> next_member_id(std::optional<std::string_view> after) const override;
  // Shows the input partitions of the member's active tasks.
  group::MemberView view_member(std::string_view member_id) const override;
  proto::ErrorCode validate_offset_commit(const group::Committer& committer) const override;
  proto::ErrorCode validate_partition_commit(const group::Committer& committer, Uuid topic_id,
                                             int32_t partition) const override;
  proto::ErrorCode validate_offset_fetch(std::optional<std::string_view> member_id, int32_t epoch) const override;
  proto::ErrorCode validate_offset_delete() const override { return proto::ErrorCode::kNone; }
  bool subscribed_to(std::string_view topic) const override;
  std::optional<group::OffsetRetention> offset_retention() const override { return group::OffsetRetention{}; }
  void add_tombstones(coordinator::RecordBuffer& records) const override;
  void before_erase() override { set_topology(nullptr); }

  // --- Replay ---
  void set_metadata(GroupMetadata metadata);
  void set_topology(std::shared_ptr<const Topology> topology);
  void set_target_epoch(int32_t epoch, int64_t timestamp_ms);
  void set_member_metadata(std::string_view member_id, MemberMetadata metadata);
  void set_current(std::string_view member_id, CurrentAssignment current);
  // A null target removes the member's entry.
  void set_target(std::string_view member_id, SharedTasks target);
  void remove_member(std::string_view member_id);

  // State that is not stored. Heartbeats rebuild it after a load.
  struct Transient {
    std::shared_ptr<const ConfiguredTopology> configured;
    bool hash_is_stale = true;  // The required topics may have changed since `configured` was computed.
    std::optional<std::string> shutdown_requester;
    int32_t endpoint_epoch = 0;
    uint64_t delay_until_ns = 0;   // It is the end of the initial rebalance delay.
    uint64_t assign_after_ns = 0;  // It delays the next attempt after a target was too large to be stored.
    uint64_t create_after_ns = 0;  // It is the earliest start of the next attempt to create internal topics.
    std::string creation_failure;  // It describes why the last attempt has failed.
    // It is set while a worker thread computes the target. The job holds it weakly, because it can outlive the group.
    std::shared_ptr<Group*> assigning;
    std::optional<uint64_t> rebalance_began_ns;  // It is set until the completion of a rebalance is logged.
  };
  Transient transient;

 private:
  struct Holder {
    const Member* member;
    Role role;

    friend bool operator==(const Holder&, const Holder&) = default;
  };
  using Holders = std::unordered_multimap<int32_t, Holder>;

  Member& find_or_add(std::string_view member_id);
  void index_instance(Member& member, bool add);
  void index_current(const Member& member, bool add);
  void add_bytes(size_t added, size_t removed) { charge_.set(charge_.bytes() + added - removed); }
  void drop_endpoints();
  void update_reservation();

  GroupListener& listener_;
  MemoryGauge& memory_;
  MemoryCharge charge_;
  GroupMetadata metadata_;
  std::shared_ptr<const Topology> topology_;
  int32_t target_epoch_ = kInitialEpoch;
  int64_t target_timestamp_ms_ = 0;
  Members members_;
  TextMap<Member*> members_by_instance_;
  TextMap<SharedTasks> targets_;
  // The keys are the subtopology and the partition. During the replay of a compacted log, a task can have two active
  // holders for a moment.
  TextMap<Holders> holders_;
  std::map<int32_t, size_t> stable_members_by_epoch_;
  std::optional<std::shared_ptr<const EndpointList>> endpoints_;  // It is built at its first use.
  MemoryCharge endpoints_charge_;
  size_t admitted_tasks_ = 0;
  size_t held_active_tasks_ = 0;
  MemoryCharge reservation_{memory_};
};

}  // namespace pelton::broker::streams_group
