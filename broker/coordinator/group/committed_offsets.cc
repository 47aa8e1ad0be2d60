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
  // A record that is replayed in steps may already be committed.
  if (position < end_) trim_later();
}

void CommittedOffsets::commit(int64_t end) {
  end_ = end;
  trim();
}

void CommittedOffsets::trim() {
  const int64_t needed_from = snapshots_.empty() ? end_ : snapshots_.front().end_;
  WorkStep step(environment_.budget());
  for (; undo_.has_change_before(needed_from); undo_.forget_oldest()) {
    if (step.must_yield()) return trim_later();
  }
}

void CommittedOffsets::trim_later() { environment_.budget().defer(trimming_); }

void CommittedOffsets::open(Snapshot& snapshot) {
  snapshot.offsets_ = this;
  snapshot.end_ = end_;
  snapshots_.push_back(snapshot);
}

void CommittedOffsets::Snapshot::close() {
  if (!is_open()) return;
  unlink();
  if (end_ < offsets_->end_) offsets_->trim_later();
}

const CommittedOffset* CommittedOffsets::value_at(int64_t end, const std::list<Undo::Change>& changes,
                                                  const CommittedOffset* current) {
  const auto first = std::ranges::find_if(changes, [&](const Undo::Change& change) { return change.position >= end; });
  if (first == changes.end()) return current;
  const std::optional<CommittedOffset>& before = first->before.offset;
  return before ? &*before : nullptr;
}

const CommittedOffset* CommittedOffsets::find(std::string_view group, std::string_view topic, int32_t partition,
                                              const Snapshot* snapshot) const {
  const CommittedOffset* current = store_.find(group, topic, partition);
  const auto found = undo_.changes().find(KeyView(group, topic, partition));
  return found == undo_.changes().end() ? current : value_at(end_of(snapshot), found->second, current);
}

const TopicOffsets* CommittedOffsets::find(std::string_view group, TopicOffsets& copy) const {
  const TopicOffsets* current = store_.find(group);
  const auto changed = changes_of(group);
  if (changed.empty()) return current;
  if (current != nullptr) copy = *current;
  for (const auto& [key, changes] : changed) {
    const auto& [owner, topic, partition] = key;
    if (const CommittedOffset* offset = value_at(end_, changes, store_.find(group, topic, partition))) {
      copy[topic][partition] = *offset;
    } else {
      copy[topic].erase(partition);
    }
  }
  std::erase_if(copy, [](const auto& topic) { return topic.second.empty(); });
  return &copy;
}

bool CommittedOffsets::is_unstable(std::string_view group, std::string_view topic, int32_t partition,
                                   const Snapshot* snapshot) const {
  if (store_.has_pending(group, topic, partition)) return true;
  const auto found = undo_.changes().find(KeyView(group, topic, partition));
  const auto ends_pending = [end = end_of(snapshot)](const Undo::Change& change) {
    return change.position >= end && change.before.had_pending;
  };
  return found != undo_.changes().end() && std::ranges::any_of(found->second, ends_pending);
}

int64_t CommittedOffsets::last_position(std::string_view group) const {
  int64_t last = -1;
  for (const auto& [key, changes] : changes_of(group)) last = std::max(last, changes.back().position);
  return last >= end_ ? last : -1;
}

}  // namespace pelton::broker::group
