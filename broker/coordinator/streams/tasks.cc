#include "broker/coordinator/streams/tasks.h"

#include <algorithm>
#include <tuple>

namespace pelton::broker::streams_group {

TaskSet::TaskSet(std::vector<Task> tasks) {
  std::ranges::sort(tasks, {}, [](const Task& task) { return std::tuple(task.subtopology, task.partition); });
  for (const Task& task : tasks) {
    if (entries_.empty() || entries_.back().subtopology != task.subtopology) {
      entries_.push_back({.subtopology = std::string(task.subtopology)});
    } else if (entries_.back().partitions.back() == task.partition) {
      continue;
    }
    entries_.back().partitions.push_back(task.partition);
    entries_.back().epochs.push_back(task.epoch);
  }
}

std::vector<Task> TaskSet::list() const {
  std::vector<Task> tasks;
  tasks.reserve(size());
  for (const Entry& entry : entries_) {
    for (size_t i = 0; i < entry.partitions.size(); ++i)
      tasks.push_back({entry.subtopology, entry.partitions[i], entry.epochs[i]});
  }
  return tasks;
}

size_t TaskSet::size() const {
  size_t count = 0;
  for (const Entry& entry : entries_) count += entry.partitions.size();
  return count;
}

std::optional<int32_t> TaskSet::epoch_of(const Task& task) const {
  auto id_of = [](const Entry& entry) { return std::string_view(entry.subtopology); };
  auto entry = std::ranges::lower_bound(entries_, task.subtopology, {}, id_of);
  if (entry == entries_.end() || entry->subtopology != task.subtopology) return std::nullopt;
  auto found = std::ranges::lower_bound(entry->partitions, task.partition);
  if (found == entry->partitions.end() || *found != task.partition) return std::nullopt;
  return entry->epochs[static_cast<size_t>(found - entry->partitions.begin())];
}

void TaskSet::reset_epochs() {
  for (Entry& entry : entries_) std::ranges::fill(entry.epochs, 0);
}

bool contains_all(const Tasks& tasks, const Tasks& part) {
  return std::ranges::all_of(kRoles, [&](Role role) {
    return std::ranges::all_of(part[role].list(), [&](const Task& task) { return tasks[role].contains(task); });
  });
}

bool overlap(const Tasks& left, const Tasks& right) {
  return std::ranges::any_of(kRoles, [&](Role role) {
    return std::ranges::any_of(left[role].list(), [&](const Task& task) { return right[role].contains(task); });
  });
}

size_t memory_bytes(const Tasks& tasks) {
  size_t bytes = 0;
  for (const TaskSet& set : tasks) {
    for (const TaskSet::Entry& entry : set.entries())
      bytes += sizeof(entry) + entry.subtopology.size() + 2 * sizeof(int32_t) * entry.partitions.size();
  }
  return bytes;
}

}  // namespace pelton::broker::streams_group
