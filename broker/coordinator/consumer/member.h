// A member of a consumer group (KIP-848). Its group owns it, and its stored parts change only by replaying records.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/modern/subscribing_group.h"
#include "proto/messages/consumer_group_records.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::consumer_group {

using modern::kJoinEpoch;
using modern::kLeaveEpoch;
using modern::kStaticLeaveEpoch;
using modern::memory_bytes;
using modern::NameCounts;
using modern::SharedSubscription;
using modern::sorted_names;
using modern::Subscription;
using modern::Timeout;

struct ClassicProtocol {
  std::string name;
  std::vector<uint8_t> metadata;

  friend bool operator==(const ClassicProtocol&, const ClassicProtocol&) = default;
};

struct ClassicMetadata {
  int32_t session_timeout_ms = 0;
  std::vector<ClassicProtocol> protocols;

  friend bool operator==(const ClassicMetadata&, const ClassicMetadata&) = default;
};

// The content of a ConsumerGroupMemberMetadata record.
struct MemberMetadata {
  std::optional<std::string> instance_id;
  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  std::vector<std::string> topic_names;  // These are sorted and unique.
  std::string regex;                     // It is empty if the member has no regular expression.
  int32_t rebalance_timeout_ms = -1;
  std::optional<std::string> server_assignor;
  std::optional<ClassicMetadata> classic;  // It is set for a member that uses JoinGroup and SyncGroup.

  size_t memory_bytes() const;
  Subscription subscription() const { return {topic_names, regex}; }
  friend bool operator==(const MemberMetadata&, const MemberMetadata&) = default;
};

// The values are stored in records.
enum class MemberState : int8_t { kStable = 0, kUnrevokedPartitions = 1, kUnreleasedPartitions = 2, kUnknown = 127 };

struct OwnedTopic {
  Uuid topic_id;
  std::vector<int32_t> partitions;  // These are sorted and unique, and there is at least one.
  std::vector<int32_t> epochs;      // It holds, for each partition, the member epoch at which it was assigned.

  friend bool operator==(const OwnedTopic&, const OwnedTopic&) = default;
};

// The topics are sorted by id.
using OwnedTopics = std::vector<OwnedTopic>;

// Returns the member epoch at which the partition was assigned, or nothing if `topics` does not contain it.
std::optional<int32_t> assignment_epoch(const OwnedTopics& topics, Uuid topic_id, int32_t partition);
// Ignores the assignment epochs.
bool same_partitions(const OwnedTopics& left, const OwnedTopics& right);
OwnedTopics with_epoch(const assignor::Assignment& assignment, int32_t epoch);

// The content of a ConsumerGroupCurrentMemberAssignment record.
struct CurrentAssignment {
  int32_t epoch = 0;
  int32_t previous_epoch = -1;
  MemberState state = MemberState::kStable;
  OwnedTopics assigned;
  OwnedTopics revoking;  // The member has been told to release these and has not confirmed it yet.

  size_t memory_bytes() const;
  bool is_stable() const { return state == MemberState::kStable; }
  bool is_revoking() const { return state == MemberState::kUnrevokedPartitions && epoch != kStaticLeaveEpoch; }
  friend bool operator==(const CurrentAssignment&, const CurrentAssignment&) = default;
};

class Group;
struct Member;

// modern/group.h describes these.
struct Traits {
  using Group = consumer_group::Group;
  using Member = consumer_group::Member;
  using Metadata = MemberMetadata;
  using Current = CurrentAssignment;
  using Target = assignor::Assignment;
  using GroupKey = proto::ConsumerGroupMetadataKey;
  using MemberKey = proto::ConsumerGroupMemberMetadataKey;
  using CurrentKey = proto::ConsumerGroupCurrentMemberAssignmentKey;
  using TargetKey = proto::ConsumerGroupTargetAssignmentMemberKey;
  using TargetEpochKey = proto::ConsumerGroupTargetAssignmentMetadataKey;
  using TargetEpochValue = proto::ConsumerGroupTargetAssignmentMetadataValue;

  static constexpr group::GroupType kType = group::GroupType::kConsumer;
  static constexpr bool kExclusive = true;
  static inline const std::shared_ptr<const Target> kEmptyTarget;

  static void add_member_target(coordinator::RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                                const Target* target);
};

struct Member : modern::ModernMember<Traits> {
  using ModernMember::ModernMember;

  void update_charge();

  modern::SharedSubscription subscription;
};

}  // namespace pelton::broker::consumer_group
