#include "tools/cli/operations/offset_reset.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/rules/group_lag.h"

namespace pelton::cli {
namespace {

int64_t within_log(const PlannedReset& step, int64_t offset) {
  return std::max(step.start, std::min(offset, step.end));
}

}  // namespace

std::optional<int64_t> PlannedReset::skipped() const {
  if (!current) return std::nullopt;
  return within_log(*this, offset) - within_log(*this, *current);
}

Expected<GroupCommits> GroupOffsets::read() const {
  if (!share) return admin.group_offsets(id);
  auto starts = admin.share_group_offsets(id);
  if (starts.error().code() == ErrorCode::kUnsupportedVersion) {
    return Error(ErrorCode::kUnsupportedVersion,
                 "the broker has share groups turned off or lacks them; they need the feature share.version");
  }
  if (!starts) return starts.error();
  GroupCommits commits;
  for (const auto& [partition, start] : *starts) commits[partition].offset = start.start_offset;
  return commits;
}

Error GroupOffsets::write(const ResetPlan& plan) const {
  if (share) {
    std::map<client::TopicPartition, int64_t> starts;
    for (const PlannedReset& step : plan) starts[step.partition] = step.offset;
    return admin.alter_share_group_offsets(id, starts);
  }
  GroupCommits commits;
  for (const PlannedReset& step : plan) commits[step.partition].offset = step.offset;
  return admin.alter_group_offsets(id, commits);
}

Expected<GroupOffsets> offsets_of_inactive_group(client::Admin& admin, const client::GroupDescription& group) {
  if (group.members.empty()) return GroupOffsets{admin, group.id, is_share_group(group)};
  return Error(ErrorCode::kNonEmptyGroup,
               fmt::format("group '{}' is active ({}, with {}); stop its consumers, and try again when it is Empty",
                           group.id, group.state, count_text(group.members.size(), "member")));
}

Expected<ResetPlan> plan_reset(client::Admin& admin, const std::vector<client::TopicPartition>& partitions,
                               const GroupCommits& commits, const ResetTarget& target) {
  auto starts = admin.beginning_offsets(partitions);
  if (!starts) return starts.error();
  // The ends are read before the time is looked up. Otherwise a record that arrives in between could be skipped.
  auto ends = admin.end_offsets(partitions);
  if (!ends) return ends.error();
  auto timed = target.kind == ResetTarget::kTime ? admin.offsets_for_time(partitions, target.value) : ends;
  if (!timed) return timed.error();

  ResetPlan plan;
  for (const client::TopicPartition& partition : partitions) {
    PlannedReset step{.partition = partition, .start = (*starts)[partition], .end = (*ends)[partition]};
    if (auto commit = commits.find(partition); commit != commits.end() && commit->second.offset >= 0) {
      step.current = commit->second.offset;
    }
    int64_t wanted = target.value;
    if (target.kind == ResetTarget::kStart) wanted = step.start;
    if (target.kind == ResetTarget::kEnd) wanted = step.end;
    if (target.kind == ResetTarget::kTime) {
      wanted = timed->contains(partition) ? within_log(step, timed->at(partition)) : step.end;
    }
    if (target.kind == ResetTarget::kSaved) wanted = target.saved.at(partition).offset;
    if (target.kind == ResetTarget::kCurrent) wanted = step.current.value_or(step.end);
    if (target.kind == ResetTarget::kShift) {
      if (!step.current) {
        return Error(ErrorCode::kNoOffset, fmt::format("partition {} of topic '{}' has no committed offset to shift",
                                                       partition.partition, partition.topic));
      }
      wanted = *step.current + std::min(target.value, INT64_MAX - *step.current);
    }
    step.offset = target.kind == ResetTarget::kCurrent ? wanted : within_log(step, wanted);
    step.clamped = step.offset != wanted;
    plan.push_back(std::move(step));
  }
  return plan;
}

// The plan has absolute offsets, so a repeated commit cannot shift them twice.
Error commit_reset(const GroupOffsets& group, const ResetPlan& plan) {
  Error error = group.write(plan);
  if (!error || error.code() < ErrorCode::kUnknownServerError) return error;
  // A broker commits the partitions that it accepts even if it rejects others.
  auto commits = group.read();
  if (!commits) return error;
  auto changed = std::ranges::count_if(plan, [&](const PlannedReset& step) {
    return step.current != step.offset && (*commits)[step.partition].offset == step.offset;
  });
  if (changed == 0) return error;
  return {error.code(), fmt::format("{} ({} of the {} partitions were reset)", error.message(), changed, plan.size())};
}

}  // namespace pelton::cli
