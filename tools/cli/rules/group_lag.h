// The progress of a group, and the rules that compute its lag.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "pelton/admin.h"

namespace pelton::cli {

using PartitionNumbers = std::map<client::TopicPartition, int64_t>;

inline bool is_share_group(const client::GroupDescription& group) { return group.type == "share"; }

// The limits of a partition, each of which is -1 if there is none.
struct Retention {
  int64_t ms = -1;
  int64_t bytes = -1;
  std::optional<int64_t> stored_bytes{};  // It is the partition's present size, if that is known.
  int64_t recent_offsets = 0;             // The partition has received this many in the last kGrowthWindowMs.
};
inline constexpr int64_t kGrowthWindowMs = 600'000;

inline constexpr int64_t kNeverExpires = INT64_MAX;

// How far a group is behind, in one partition or in several. Each value is empty if it is unknown.
struct Backlog {
  std::optional<int64_t> lag;            // As in Apache Kafka's tools, it is negative if the commit is beyond the end.
  std::optional<int64_t> lost;           // This many offsets were deleted before the group had read them.
  std::optional<int64_t> age_ms;         // It is the age of the oldest unread record, or 0 if there is none.
  std::optional<int64_t> expires_in_ms;  // Retention takes that record after this time at the earliest.
};

// The state of a partition that a group has committed an offset for, or has assigned to a member.
struct PartitionLag : Backlog {
  std::optional<int64_t> committed;  // In a share group, this is the start offset.
  std::optional<int64_t> start;
  std::optional<int64_t> end;
  std::vector<size_t> members;  // These index the group's members. Only a share group has several.

  // Returns nothing unless the partition is known to lag.
  [[nodiscard]] std::optional<int64_t> first_unread() const;
  // Takes the timestamp of the first record from first_unread() on, or nothing if only markers follow. `retention` is
  // null if it is unknown.
  void set_times(std::optional<int64_t> timestamp_ms, int64_t now_ms, const Retention* retention);
};
using GroupLags = std::map<client::TopicPartition, PartitionLag>;

struct GroupProgress {
  client::GroupDescription description;
  GroupLags partitions;
  client::Error error;        // It is set if the group could not be read.
  client::Error times_error;  // It says why ages or expiries are unknown.

  // Also computes the lag of each partition. Only the broker knows the lag of a share group, because records above the
  // start offset may be finished.
  void set_end_offsets(const PartitionNumbers& ends);
  // Takes the records below each partition's start out of the lag, and counts them as lost. Call it after
  // set_end_offsets().
  void exclude_deleted(const PartitionNumbers& starts);
  // Sums the offsets, and takes the highest age and the earliest expiry. A value is unknown if the group has no
  // offsets, or if it would lack a partition. A negative lag counts as 0.
  [[nodiscard]] Backlog total(std::optional<std::string_view> topic = {}) const;
};

}  // namespace pelton::cli
