// A view of a classic group or a consumer group (KIP-848), for code that treats both alike: offsets, listing, deletion
// and metrics. It is valid until the next record is written or replayed.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/coordinator/runtime/undo_log.h"
#include "proto/messages/error_code.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::consumer_group {
class Group;
}

namespace pelton::broker::group {

class ClassicGroup;

enum class GroupType : uint8_t { kClassic, kConsumer };
std::string_view to_string(GroupType type);

struct GroupStatus {
  GroupType type;
  std::string_view state;  // It is the name that ListGroups reports, such as "Stable". The text is static.

  friend bool operator==(const GroupStatus&, const GroupStatus&) = default;
};
// Returns every status that a group can have.
std::span<const GroupStatus> all_group_statuses();

// What ListGroups reports of a group.
struct GroupSummary {
  GroupStatus status;
  std::string protocol_type;
};
// It holds the uncommitted records of each group id, except those of offsets. No value means that there was no group.
using GroupChanges = coordinator::UndoLog<std::string, std::optional<GroupSummary>>;

// The sender of an OffsetCommit or TxnOffsetCommit request.
struct Committer {
  std::string_view member_id;
  std::optional<std::string_view> instance_id;
  int32_t generation = -1;  // In a consumer group, this is the member epoch.
  int16_t version = 0;
  bool transactional = false;
};

// The time from which offsets.retention.minutes counts.
struct OffsetRetention {
  std::optional<int64_t> since_ms;  // Without a value, it counts from each offset's commit.
};

class Group {
 public:
  explicit Group(const ClassicGroup& group) : classic_(&group) {}
  explicit Group(const consumer_group::Group& group) : consumer_(&group) {}

  const std::string& id() const;
  GroupStatus status() const;
  std::string_view protocol_type() const;
  size_t member_count() const;
  // Returns true in the state Empty, which is the only state in which a group can be deleted.
  bool empty() const;
  // Returns true if the group has handed out a member id that has not been used to join yet.
  bool expects_member() const;

  // Checks a commit as a whole. TxnOffsetCommit reports kStaleMemberEpoch differently, which is left to its handler.
  proto::ErrorCode validate_offset_commit(const Committer& committer) const;
  // Checks one partition of a commit that has passed the check above. A member of a consumer group may commit with an
  // older epoch if it has owned the partition since that epoch (KIP-1251). An error fails the whole commit.
  proto::ErrorCode validate_offset_commit(const Committer& committer, Uuid topic_id, int32_t partition) const;
  proto::ErrorCode validate_offset_fetch(std::optional<std::string_view> member_id, int32_t member_epoch) const;
  proto::ErrorCode validate_offset_delete() const;

  // The offsets of a subscribed topic cannot be deleted and do not expire.
  bool subscribed_to(std::string_view topic) const;
  // Returns no value if none of the group's offsets can expire in its current state.
  std::optional<OffsetRetention> offset_retention() const;

  // Adds the records that delete the group, without those of its offsets.
  void add_tombstones(coordinator::RecordBuffer& records) const;

 private:
  // Exactly one of these is set.
  const ClassicGroup* classic_ = nullptr;
  const consumer_group::Group* consumer_ = nullptr;
};

}  // namespace pelton::broker::group
