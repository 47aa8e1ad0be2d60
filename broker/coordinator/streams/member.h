// A member of a streams group, which is one stream thread. Its group owns it, and its stored parts change only by
// replaying records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "broker/coordinator/modern/group.h"
#include "broker/coordinator/streams/tasks.h"
#include "proto/messages/streams_group_records.h"

namespace pelton::broker::streams_group {

using modern::kJoinEpoch;
using modern::kLeaveEpoch;
using modern::kStaticLeaveEpoch;
using modern::Timeout;

using Properties = std::map<std::string, std::string, std::less<>>;
size_t memory_bytes(const Properties& properties);

// Reads the keys and values of a message. The last value of a key counts.
template <class KeyValue>
Properties properties_of(std::span<KeyValue> pairs) {
  Properties properties;
  for (const auto& [key, value] : pairs) properties[std::string(key)] = value;
  return properties;
}

// The address at which an instance serves interactive queries.
struct UserEndpoint {
  std::string host;
  uint16_t port = 0;

  friend bool operator==(const UserEndpoint&, const UserEndpoint&) = default;
};

// The content of a StreamsGroupMemberMetadata record.
struct MemberMetadata {
  std::optional<std::string> instance_id;
  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  int32_t rebalance_timeout_ms = -1;
  int32_t topology_epoch = -1;
  std::string process_id;  // The members of one instance have the same process id, and share its state directory.
  std::optional<UserEndpoint> endpoint;
  Properties client_tags;

  size_t memory_bytes() const;
  friend bool operator==(const MemberMetadata&, const MemberMetadata&) = default;
};

// The values are stored in records. They differ from those of consumer groups.
enum class MemberState : int8_t { kStable = 1, kUnrevokedTasks = 2, kUnreleasedTasks = 3, kUnknown = 127 };

// The content of a StreamsGroupCurrentMemberAssignment record.
struct CurrentAssignment {
  int32_t epoch = 0;
  int32_t previous_epoch = 0;
  MemberState state = MemberState::kStable;
  Tasks assigned;
  Tasks revoking;  // The member has been told to release these and has not confirmed it yet.

  bool is_stable() const { return state == MemberState::kStable; }
  bool is_revoking() const { return state == MemberState::kUnrevokedTasks && epoch != kStaticLeaveEpoch; }
  friend bool operator==(const CurrentAssignment&, const CurrentAssignment&) = default;
};

class Group;
struct Member;

// modern/group.h describes these.
struct Traits {
  using Group = streams_group::Group;
  using Member = streams_group::Member;
  using Metadata = MemberMetadata;
  using Current = CurrentAssignment;
  using Target = Tasks;
  using GroupKey = proto::StreamsGroupMetadataKey;
  using MemberKey = proto::StreamsGroupMemberMetadataKey;
  using CurrentKey = proto::StreamsGroupCurrentMemberAssignmentKey;
  using TargetKey = proto::StreamsGroupTargetAssignmentMemberKey;
  using TargetEpochKey = proto::StreamsGroupTargetAssignmentMetadataKey;
  using TargetEpochValue = proto::StreamsGroupTargetAssignmentMetadataValue;

  static constexpr group::GroupType kType = group::GroupType::kStreams;
  static constexpr bool kExclusive = true;
  static inline const std::shared_ptr<const Target> kEmptyTarget = std::make_shared<const Tasks>();

  static void add_member_target(coordinator::RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                                const Target* target);
};

struct Member : modern::ModernMember<Traits> {
  // The approximate memory of one task in the group's index of holders.
  static constexpr size_t kHeldTaskBytes = 2 * kNodeBytes;

  using ModernMember::ModernMember;

  void update_charge();

  // The member's last reports are not stored.
  SharedOffsets task_offsets;
  SharedOffsets task_end_offsets;
};

size_t memory_bytes(const SharedOffsets& offsets);

}  // namespace pelton::broker::streams_group
