// The interface of a group of any type, for offsets, listing, deletion, expiry and monitoring.
//
// A GroupMap owns each group. Writing or replaying a record can destroy the group.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/coordinator/runtime/undo_log.h"
#include "proto/messages/error_code.h"
#include "reactor/base/bytes.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::group {

inline constexpr std::string_view kConsumerProtocolType = "consumer";

enum class GroupType : uint8_t { kClassic, kConsumer, kShare, kStreams };
std::string_view to_string(GroupType type);

struct GroupStatus {
  GroupType type;
  std::string_view state;  // It is the name that ListGroups reports, such as "Stable". The text is static.

  friend bool operator==(const GroupStatus&, const GroupStatus&) = default;
};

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

// A member as the status page shows it. The views are valid until the group changes.
struct MemberView {
  struct Topic {
    Uuid topic_id;
    std::span<const int32_t> partitions;
  };

  std::optional<std::string_view> instance_id;
  std::string_view client_id;
  std::string_view client_host;
  // At most one of these is set. Neither is set if the assignment is opaque.
  std::optional<std::vector<Topic>> assignment;
  std::optional<Bytes> embedded_assignment;  // A client has encoded it in the consumer protocol.
};

class Group {
 public:
  Group(const Group&) = delete;
  Group& operator=(const Group&) = delete;
  virtual ~Group() = default;

  GroupType type() const { return type_; }
  const std::string& id() const { return id_; }
  virtual GroupStatus status() const = 0;
  // Returns the protocol type that ListGroups reports.
  virtual std::string_view listed_protocol_type() const = 0;
  // Returns true in the state Empty, which is the only state in which a group can be deleted.
  virtual bool empty() const = 0;

  virtual size_t member_count() const = 0;
  // Returns true if the group has handed out a member id that has not been used to join yet.
  virtual bool expects_member() const { return false; }
  // Returns the smallest member id above `after`, or the smallest of all.
  virtual std::optional<std::string_view> next_member_id(std::optional<std::string_view> after) const = 0;
  // The member must exist.
  virtual MemberView view_member(std::string_view member_id) const = 0;

  // Checks a commit as a whole. TxnOffsetCommit reports kStaleMemberEpoch differently, which is left to its handler.
  virtual proto::ErrorCode validate_offset_commit(const Committer& committer) const = 0;
  // Checks one partition of a commit that has passed the check above. An error fails the whole commit.
  virtual proto::ErrorCode validate_partition_commit(const Committer& committer, Uuid topic_id,
                                                     int32_t partition) const = 0;
  virtual proto::ErrorCode validate_offset_fetch(std::optional<std::string_view> member_id, int32_t epoch) const = 0;
  virtual proto::ErrorCode validate_offset_delete() const = 0;
  // The offsets of a subscribed topic cannot be deleted and do not expire.
  virtual bool subscribed_to(std::string_view topic) const = 0;
  // Returns no value if none of the group's offsets can expire in its current state.
  virtual std::optional<OffsetRetention> offset_retention() const = 0;

  // Adds the records that delete the group, without those of its offsets.
  virtual void add_tombstones(coordinator::RecordBuffer& records) const = 0;
  // GroupMap::erase() calls it, so that the group can respond to its waiters and leave its protocol's indexes.
  virtual void before_erase() = 0;

  // Each scrape that finds members sets it, because only classic groups store the time at which they became empty.
  mutable int64_t seen_with_members_ms = 0;

 protected:
  Group(GroupType type, std::string id) : type_(type), id_(std::move(id)) {}

 private:
  const GroupType type_;
  const std::string id_;
};

// Returns null if `group` is null or has another type than T::kType.
template <class T>
T* group_cast(Group* group) {
  return group != nullptr && group->type() == T::kType ? static_cast<T*>(group) : nullptr;
}

}  // namespace pelton::broker::group
