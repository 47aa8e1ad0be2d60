// The state of one share group (KIP-932) and its members.
//
// While a new member's partitions are pending, its next heartbeat is due after 100 ms, or at the end of the assignment
// interval. The next target waits for an initialization in flight, so that it can include those partitions, and then
// ignores the assignment interval. It waits for at most one heartbeat interval, so a slow share coordinator cannot
// block it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/modern/subscribing_group.h"
#include "broker/coordinator/share_group/state_partitions.h"
#include "proto/messages/share_group_records.h"

namespace pelton::broker::share_group {

// Returns the names that Kafka's responses use for the states of a share group.
std::span<const std::string_view> all_states();

// The names are sorted and unique.
using TopicNames = std::vector<std::string>;

// The content of a ShareGroupMemberMetadata record.
struct MemberMetadata {
  size_t memory_bytes() const;
  modern::Subscription subscription() const { return {topic_names}; }
  friend bool operator==(const MemberMetadata&, const MemberMetadata&) = default;

  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  TopicNames topic_names;
};

// The content of a ShareGroupCurrentMemberAssignment record.
struct CurrentAssignment {
  int32_t epoch = 0;
  int32_t previous_epoch = -1;
  assignor::Assignment assigned;
};

class Group;
struct Member;

// modern/group.h describes these.
struct Traits {
  using Group = share_group::Group;
  using Member = share_group::Member;
  using Metadata = MemberMetadata;
  using Current = CurrentAssignment;
  using Target = assignor::Assignment;
  using GroupKey = proto::ShareGroupMetadataKey;
  using MemberKey = proto::ShareGroupMemberMetadataKey;
  using CurrentKey = proto::ShareGroupCurrentMemberAssignmentKey;
  using TargetKey = proto::ShareGroupTargetAssignmentMemberKey;
  using TargetEpochKey = proto::ShareGroupTargetAssignmentMetadataKey;
  using TargetEpochValue = proto::ShareGroupTargetAssignmentMetadataValue;

  static constexpr group::GroupType kType = group::GroupType::kShare;
  static constexpr bool kExclusive = false;
  static inline const std::shared_ptr<const Target> kEmptyTarget;

  static void add_member_target(coordinator::RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                                const Target* target);
};

struct Member : modern::ModernMember<Traits> {
  using ModernMember::ModernMember;

  void update_charge();

  modern::SharedSubscription subscription;
};

class Group final : public modern::SubscribingGroup<Traits> {
 public:
  // The approximate memory of one partition in the state partitions, a target and an assignment.
  static constexpr size_t kPartitionBytes = 3 * sizeof(int32_t);

  using SubscribingGroup::SubscribingGroup;

  int32_t next_epoch() const;
  // Members revoke nothing, so a rebalance is complete when its target exists.
  bool rebalance_is_complete() const { return target_epoch() >= epoch(); }
  const StatePartitions& state_partitions() const { return state_partitions_; }

  // --- group::Group ---
  group::GroupStatus status() const override;
  // A share group has no committed offsets. OffsetFetch finds none, and the other requests do not find the group.
  proto::ErrorCode validate_offset_commit(const group::Committer&) const override { return kNoOffsets; }
  proto::ErrorCode validate_partition_commit(const group::Committer&, Uuid, int32_t) const override {
    return kNoOffsets;
  }
  proto::ErrorCode validate_offset_fetch(std::optional<std::string_view>, int32_t) const override { return {}; }
  proto::ErrorCode validate_offset_delete() const override { return kNoOffsets; }
  std::optional<group::OffsetRetention> offset_retention() const override { return std::nullopt; }
  void add_tombstones(coordinator::RecordBuffer& records) const override;

  // --- Replay ---
  void set_state_partitions(StatePartitions partitions);

  // This state is not stored. The first heartbeat after a load rebuilds it.
  struct Transient : modern::TransientState {
    bool may_lack_state = true;       // A subscribed partition may not be initialized.
    bool may_have_unassigned = true;  // An initialized partition of a subscribed topic may be missing from the target.
    bool skip_interval = false;       // The next target does not wait for the assignment interval.
    uint64_t await_state_until_ns = 0;  // Until then, the next target waits for an initialization that is in flight.
    uint64_t initialize_after_ns = 0;   // It delays the next attempt after an initialization has failed.
    int32_t initialize_backoff_ms = 0;
    // It has the partition count of each topic whose first initialization is incomplete. A load does not rebuild it.
    std::map<Uuid, size_t> first_partition_counts;
  };
  Transient transient;

 private:
  static constexpr proto::ErrorCode kNoOffsets = proto::ErrorCode::kGroupIdNotFound;

  StatePartitions state_partitions_;
};

}  // namespace pelton::broker::share_group
