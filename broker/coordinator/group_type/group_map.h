// The groups of one partition of __consumer_offsets, of all types, in the order of their ids.
//
// The group coordinator owns it, on one shard, and shares it with its protocols.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>

#include "broker/coordinator/group_type/group.h"
#include "broker/coordinator/group_type/group_tasks.h"

namespace pelton::broker::group {

class GroupMap {
 public:
  using HasOffsets = std::function<bool(std::string_view id)>;

  explicit GroupMap(HasOffsets has_offsets = [](std::string_view) { return false; })
      : has_offsets_(std::move(has_offsets)) {}

  // An empty group is deleted before a group of another type takes its id, but its offsets stay.
  bool is_new(std::string_view id) const { return find(id) == nullptr && !has_offsets_(id); }
  Group* find(std::string_view id) const {
    auto found = groups_.find(id);
    return found == groups_.end() ? nullptr : found->second.get();
  }
  // Returns the group with the smallest id above `after`, or the first group.
  const Group* next(std::optional<std::string_view> after) const {
    auto found = after ? groups_.upper_bound(*after) : groups_.begin();
    return found == groups_.end() ? nullptr : found->second.get();
  }
  // Returns a range of pointers to the groups of one type. Iterating over it passes the groups of all types.
  template <class T>
  auto all() const {
    return groups_ | std::views::transform([](const auto& entry) { return group_cast<T>(entry.second.get()); }) |
           std::views::filter([](const T* group) { return group != nullptr; });
  }

  // Returns false, and drops `group`, if a group of any type has its id.
  [[nodiscard]] bool add(std::unique_ptr<Group> group) {
    auto [entry, is_new] = groups_.try_emplace(group->id());
    if (is_new) entry->second = std::move(group);
    return is_new;
  }
  // Removes the group that has the id, whatever its type. It writes no records.
  void erase(std::string_view id) {
    auto found = groups_.find(id);
    if (found == groups_.end()) return;
    found->second->before_erase();
    groups_.erase(found);
  }
  // Call it after GroupProtocol::unloaded(), which does the work of before_erase() for all groups.
  void clear() { groups_.clear(); }

  GroupTasks& tasks() { return tasks_; }

 private:
  const HasOffsets has_offsets_;
  std::map<std::string, std::unique_ptr<Group>, std::less<>> groups_;
  GroupTasks tasks_;
};

}  // namespace pelton::broker::group
