// The committed state of groups, for requests that must neither show nor wait for the uncommitted records of others.
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/coordinator/group/group_coordinator.h"

namespace pelton::broker::group {

void GroupCoordinator::before_group_change(std::string_view group_id, int64_t position) {
  std::optional<GroupSummary> before;
  if (auto group = find_group(group_id))
    before = GroupSummary{group->status(), std::string(group->listed_protocol_type())};
  group_changes_.add(std::string(group_id), position, std::move(before));
}

void GroupCoordinator::before_marker(int64_t producer_id, int64_t position) {
  const GroupOffsets* pending = offsets_.pending_of(producer_id);
  if (pending == nullptr) return;
  for (const auto& [group, topics] : *pending) {
    for (const auto& [topic, partitions] : topics) {
      for (const auto& [partition, offset] : partitions) {
        committed_offsets_.before_change(group, topic, partition, position);
      }
    }
  }
}

void GroupCoordinator::committed(int64_t end) {
  committed_offsets_.commit(end);
  group_changes_.commit(end);
}

bool GroupCoordinator::type_is_committed(std::string_view group_id) const {
  const std::optional<GroupSummary>* before = group_changes_.committed_value(group_id);
  if (before == nullptr) return true;
  const Group* group = find_group(group_id);
  return group && *before ? group->type() == (*before)->status.type : !group && !*before;
}

void GroupCoordinator::confirm_description(std::string_view group_id, coordinator::Continuation& then) {
  const int64_t position = last_group_change(group_id);
  if (position >= 0 && writer_.stalled()) return then.done(proto::ErrorCode::kCoordinatorNotAvailable);
  writer_.after_commit(position, then);
}

std::optional<GroupCoordinator::ListEntry> GroupCoordinator::next_list_entry(
    std::optional<std::string_view> after) const {
  const Group* group = next_group(after);
  std::optional<ListEntry> current;
  if (group) current = ListEntry{group->id(), group->status(), group->listed_protocol_type()};
  const auto& changes = group_changes_.changes();
  const auto changed = after ? changes.upper_bound(*after) : changes.begin();
  if (changed == changes.end() || (current && current->id < changed->first)) return current;
  const std::optional<GroupSummary>& before = changed->second.front().before;
  if (!before) return ListEntry{.id = changed->first};
  // The state of a classic group exists only in memory.
  const bool stays_classic = current && current->id == changed->first && before->status.type == GroupType::kClassic &&
                             current->status->type == GroupType::kClassic;
  return stays_classic ? current : ListEntry{changed->first, before->status, before->protocol_type};
}

}  // namespace pelton::broker::group
