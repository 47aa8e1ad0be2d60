#include "broker/coordinator/consumer/group.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/coordinator/consumer/records.h"

namespace pelton::broker::consumer_group {
namespace {

using modern::adjust_count;
using proto::ErrorCode;

std::optional<std::string_view> most_frequent(const NameCounts& counts) {
  if (counts.empty()) return std::nullopt;
  return std::ranges::max_element(counts, {}, &NameCounts::value_type::second)->first;
}

size_t regex_bytes(std::string_view regex, const ResolvedRegex& resolved) {
  return 2 * kNodeBytes + regex.size() + memory_bytes(resolved.topics);
}

}  // namespace

std::string_view name_of(GroupState state) {
  switch (state) {
    case GroupState::kEmpty:
      return "Empty";
    case GroupState::kAssigning:
      return "Assigning";
    case GroupState::kReconciling:
      return "Reconciling";
    case GroupState::kStable:
      break;
  }
  return "Stable";
}

GroupState Group::state() const {
  if (empty()) return GroupState::kEmpty;
  if (epoch() > target_epoch()) return GroupState::kAssigning;
  return all_members_reached_target() ? GroupState::kStable : GroupState::kReconciling;
}

bool Group::is_owned(Uuid topic_id, int32_t partition) const { return owners_.contains({topic_id, partition}); }

bool Group::waits_for_unreleased_partition(const Member& member) const {
  const assignor::SharedAssignment& target = target_of(member.id);
  if (member.current.state != MemberState::kUnreleasedPartitions || !target) return false;
  for (const auto& topic : *target) {
    for (int32_t partition : topic.partitions) {
      if (is_owned(topic.topic_id, partition) && !assignment_epoch(member.current.assigned, topic.topic_id, partition))
        return true;
    }
  }
  return false;
}

bool Group::is_subscribed(const MemberMetadata& member, std::string_view topic) const {
  if (std::binary_search(member.topic_names.begin(), member.topic_names.end(), topic)) return true;
  auto resolved = regexes_.find(member.regex);
  return resolved != regexes_.end() &&
         std::binary_search(resolved->second.topics.begin(), resolved->second.topics.end(), topic);
}

std::optional<std::string_view> Group::preferred_assignor() const { return most_frequent(assignors_); }

std::optional<std::string> Group::preferred_assignor_after(const std::optional<std::string>& before,
                                                           const std::optional<std::string>& after) const {
  NameCounts counts = assignors_;
  if (before) adjust_count(counts, *before, false);
  if (after) adjust_count(counts, *after, true);
  return std::optional<std::string>(most_frequent(counts));
}

// An older epoch is valid for a partition that the member has owned without interruption since then (KIP-1251).
ErrorCode Group::validate_partition_commit(const group::Committer& committer, Uuid topic_id, int32_t partition) const {
  const Member* member = find(committer.member_id);
  if (member == nullptr || committer.generation >= member->current.epoch) return validate_offset_commit(committer);
  std::optional<int32_t> since = assignment_epoch(member->current.assigned, topic_id, partition);
  if (!since) since = assignment_epoch(member->current.revoking, topic_id, partition);
  return since && committer.generation >= *since ? ErrorCode::kNone : stale_epoch_error(*member);
}

void Group::set_regex(std::string_view regex, std::optional<ResolvedRegex> resolved) {
  const auto old = regexes_.find(regex);
  std::span<const std::string> before;
  std::span<const std::string> after;
  if (old != regexes_.end()) before = old->second.topics;
  if (resolved) after = resolved->topics;
  modern::for_each_difference(before, after, [&](const std::string& topic, bool add) { count_topic(topic, add); });
  if (old != regexes_.end()) {
    add_bytes(0, regex_bytes(regex, old->second));
    regexes_.erase(old);
  }
  if (!resolved) return;
  add_bytes(regex_bytes(regex, *resolved), 0);
  regexes_.emplace(regex, std::move(*resolved));
}

void Group::index_metadata(const Member& member, bool add) {
  const MemberMetadata& metadata = member.metadata;
  if (!metadata.regex.empty()) adjust_count(regex_counts_, metadata.regex, add);
  if (metadata.server_assignor) adjust_count(assignors_, *metadata.server_assignor, add);
  if (!metadata.classic) return;
  classic_members_ = add ? classic_members_ + 1 : classic_members_ - 1;
  // A member that lists a protocol twice counts once.
  std::set<std::string_view> seen;
  for (const ClassicProtocol& protocol : metadata.classic->protocols) {
    if (seen.insert(protocol.name).second) adjust_count(classic_protocols_, protocol.name, add);
  }
}

void Group::index_current(const Member& member, bool add) {
  for (const OwnedTopics* topics : {&member.current.assigned, &member.current.revoking}) {
    for (const OwnedTopic& topic : *topics) {
      for (int32_t partition : topic.partitions) adjust_count(owners_, PartitionKey{topic.topic_id, partition}, add);
    }
  }
}

}  // namespace pelton::broker::consumer_group
