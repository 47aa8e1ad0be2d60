#include "broker/coordinator/group/committed_offsets.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace pelton::broker::group {

auto CommittedOffsets::changes_of(std::string_view group) const {
  const auto first = undo_.changes().lower_bound(KeyView(group, "", INT32_MIN));
  const auto is_other = [&](const auto& entry) { return std::get<0>(entry.first) != group; };
  return std::ranges::subrange(first, std::find_if(first, undo_.changes().end(), is_other));
}

void CommittedOffsets::before_change(std::string_view group, std::string_view topic, int32_t partition,
                                     int64_t position) {
  Before before{.had_pending = store_.has_pending(group, topic, partition)};
  if (const CommittedOffset* present = store_.find(group, topic, partition)) before.offset = *present;
  undo_.add(Key(group, topic, partition), position, std::move(before));
}

const CommittedOffset* CommittedOffsets::find(std::string_view group, std::string_view topic, int32_t partition) const {
  const Before* before = undo_.committed_value(KeyView(group, topic, partition));
  if (before == nullptr) return store_.find(group, topic, partition);
  return before->offset ? &*before->offset : nullptr;
}

const TopicOffsets* CommittedOffsets::find(std::string_view group, TopicOffsets& copy) const {
  const TopicOffsets* current = store_.find(group);
  const auto changed = changes_of(group);
  if (changed.empty()) return current;
  if (current != nullptr) copy = *current;
  for (const auto& [key, changes] : changed) {
    const auto& [owner, topic, partition] = key;
    if (const auto& offset = changes.front().before.offset) {
      copy[topic][partition] = *offset;
    } else {
      copy[topic].erase(partition);
    }
  }
  std::erase_if(copy, [](const auto& topic) { return topic.second.empty(); });
  return &copy;
}

bool CommittedOffsets::is_unstable(std::string_view group, std::string_view topic, int32_t partition) const {
  if (store_.has_pending(group, topic, partition)) return true;
  const auto found = undo_.changes().find(KeyView(group, topic, partition));
  return found != undo_.changes().end() &&
         std::ranges::any_of(found->second, [](const auto& change) { return change.before.had_pending; });
}

int64_t CommittedOffsets::last_position(std::string_view group) const {
  int64_t last = -1;
  for (const auto& [key, changes] : changes_of(group)) last = std::max(last, changes.back().position);
  return last;
}

}  // namespace pelton::broker::group
