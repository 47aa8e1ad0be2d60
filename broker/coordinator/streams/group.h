// The state of one streams group (KIP-1071), with the indexes that keep a heartbeat independent of the group's size.
//
// All responses share one copy of the list of endpoints.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>

#include "broker/coordinator/streams/configured_topology.h"
#include "broker/coordinator/streams/member.h"
#include "broker/coordinator/streams/topology.h"

namespace pelton::broker::streams_group {

using modern::TextMap;

enum class GroupState : uint8_t { kEmpty, kNotReady, kAssigning, kReconciling, kStable };
// Returns the names that Kafka's responses use, in the order of GroupState.
std::span<const std::string_view> all_states();

// The content of a StreamsGroupMetadata record.
struct GroupMetadata {
  int32_t epoch = modern::ModernGroup<Traits>::kInitialEpoch;
  int64_t metadata_hash = 0;
  int32_t validated_topology_epoch = -1;  // It is the topology's epoch while all of its topics exist and fit.
  Properties assignment_configs;
  // Apache Kafka's plug-in for topology descriptions uses these two. Pelton only preserves them.
  int32_t stored_description_epoch = -1;
  int32_t failed_description_epoch = -1;

  friend bool operator==(const GroupMetadata&, const GroupMetadata&) = default;
};

struct EndpointList;

class Group final : public modern::ModernGroup<Traits> {
 public:
  using ModernGroup::ModernGroup;

  const GroupMetadata& metadata() const { return metadata_; }
  // It is null only if the log has lost the topology's record.
  const std::shared_ptr<const Topology>& topology() const { return topology_; }
  GroupState state() const;
  bool rebalance_is_complete() const { return empty() || state() == GroupState::kStable; }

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
  // Shows the input partitions of the member's active tasks.
  group::MemberView view_member(std::string_view member_id) const override;
  proto::ErrorCode validate_partition_commit(const group::Committer& committer, Uuid topic_id,
                                             int32_t partition) const override;
  bool subscribed_to(std::string_view topic) const override;
  void add_tombstones(coordinator::RecordBuffer& records) const override;
  void before_erase() override { set_topology(nullptr); }

  // --- Replay ---
  void set_metadata(GroupMetadata metadata);
  void set_topology(std::shared_ptr<const Topology> topology);

  // State that is not stored. Heartbeats rebuild it after a load.
  struct Transient : modern::TransientState {
    std::shared_ptr<const ConfiguredTopology> configured;
    std::optional<std::string> shutdown_requester;
    int32_t endpoint_epoch = 0;
    uint64_t delay_until_ns = 0;   // It is the end of the initial rebalance delay.
    uint64_t create_after_ns = 0;  // It is the earliest start of the next attempt to create internal topics.
    std::string creation_failure;  // It describes why the last attempt has failed.
  };
  Transient transient;

 private:
  struct Holder {
    const Member* member;
    Role role;

    friend bool operator==(const Holder&, const Holder&) = default;
  };
  using Holders = std::unordered_multimap<int32_t, Holder>;

  void index_current(const Member& member, bool add) override;
  void before_remove(Member&) override { drop_endpoints(); }
  size_t bytes_of(const Tasks& target) const override { return sizeof(target) + memory_bytes(target); }
  void report_topics(bool used);
  void drop_endpoints();
  void update_reservation();

  GroupMetadata metadata_;
  std::shared_ptr<const Topology> topology_;
  // The keys are the subtopology and the partition. During the replay of a compacted log, a task can have two active
  // holders for a moment.
  TextMap<Holders> holders_;
  std::optional<std::shared_ptr<const EndpointList>> endpoints_;  // It is built at its first use.
  MemoryCharge endpoints_charge_{memory_};
  size_t admitted_tasks_ = 0;
  size_t held_active_tasks_ = 0;
  MemoryCharge reservation_{memory_};
};

}  // namespace pelton::broker::streams_group
