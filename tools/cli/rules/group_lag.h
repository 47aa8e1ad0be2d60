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

// The state of a partition that a group has committed an offset for, or has assigned to a member.
struct PartitionLag {
  std::optional<int64_t> committed;  // In a share group, this is the start offset.
  std::optional<int64_t> end;
  std::optional<int64_t> lag;   // As in Apache Kafka's tools, it is negative if the commit is beyond the end.
  std::vector<size_t> members;  // These index the group's members. Only a share group has several.
};
using GroupLags = std::map<client::TopicPartition, PartitionLag>;

struct GroupProgress {
  client::GroupDescription description;
  GroupLags partitions;
  client::Error error;  // It is set if the group could not be read.

  // Also computes the lag of each partition. Only the broker knows the lag of a share group, because records above the
  // start offset may be finished.
  void set_end_offsets(const PartitionNumbers& ends);
  // Takes the records below each partition's start out of the lag. Call it after set_end_offsets().
  void exclude_deleted(const PartitionNumbers& starts);
  // Returns nothing if the group has no offsets, or if the sum would lack a partition. A negative lag counts as 0.
  [[nodiscard]] std::optional<int64_t> total_lag(std::optional<std::string_view> topic = {}) const;
};

}  // namespace pelton::cli
