// Plans new offsets for a group without members, and commits them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"
#include "tools/cli/rules/offset_csv.h"

namespace pelton::cli {

using GroupCommits = std::map<client::TopicPartition, client::CommittedOffset>;

struct ResetTarget {
  enum Kind { kOffset, kStart, kEnd, kShift, kTime, kCurrent, kSaved };
  Kind kind = kOffset;
  int64_t value = 0;
  SavedOffsets saved{};  // With kSaved, it has every partition of the plan.
};

struct PlannedReset {
  client::TopicPartition partition;
  std::optional<int64_t> current;
  int64_t start = 0;
  int64_t end = 0;
  int64_t offset = 0;
  bool clamped = false;  // The user has named an offset outside the log.

  // Returns how many offsets of the log the group will skip, which is negative if it will read them again.
  [[nodiscard]] std::optional<int64_t> skipped() const;
};
using ResetPlan = std::vector<PlannedReset>;

// Reads and writes the committed offsets of a group, or the start offsets of a share group.
struct GroupOffsets {
  client::Admin& admin;
  std::string id;
  bool share = false;

  // A share group's offset is -1 for a partition that it has not read yet.
  [[nodiscard]] Expected<GroupCommits> read() const;
  [[nodiscard]] Error write(const ResetPlan& plan) const;
};

// Fails if the group has members.
Expected<GroupOffsets> offsets_of_inactive_group(client::Admin& admin, const client::GroupDescription& group);
// Clamps each new offset to the range of its log. Like Apache Kafka, kCurrent keeps a committed offset even outside it.
Expected<ResetPlan> plan_reset(client::Admin& admin, const std::vector<client::TopicPartition>& partitions,
                               const GroupCommits& commits, const ResetTarget& target);
// If the broker accepts only some partitions, the error contains their number.
Error commit_reset(const GroupOffsets& group, const ResetPlan& plan);

}  // namespace pelton::cli
