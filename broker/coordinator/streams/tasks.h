// Sets of tasks. A task is one partition of a subtopology, and a member holds it in one of three roles.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace pelton::broker::streams_group {

enum Role : uint8_t { kActive, kStandby, kWarmup };
inline constexpr std::array kRoles{kActive, kStandby, kWarmup};

struct Task {
  std::string_view subtopology;
  int32_t partition = 0;
  int32_t epoch = 0;  // For an active task that a member holds, it is the member epoch at which it was assigned.
};

class TaskSet {
 public:
  struct Entry {
    std::string subtopology;
    std::vector<int32_t> partitions;  // These are sorted and unique, and there is at least one.
    std::vector<int32_t> epochs;

    friend bool operator==(const Entry&, const Entry&) = default;
  };

  TaskSet() = default;
  // The tasks may be in any order and may have duplicates.
  explicit TaskSet(std::vector<Task> tasks);
  // Reads the TaskIds of a message, without epochs.
  template <class TaskIds>
  static TaskSet of(std::span<TaskIds> ids) {
    std::vector<Task> tasks;
    for (const TaskIds& entry : ids) {
      for (int32_t partition : entry.partitions) tasks.push_back({entry.subtopology_id, partition});
    }
    return TaskSet(std::move(tasks));
  }

  const std::vector<Entry>& entries() const { return entries_; }  // These are sorted by subtopology.
  std::vector<Task> list() const;
  size_t size() const;
  bool empty() const { return entries_.empty(); }
  // Returns no value if the set does not contain the task.
  std::optional<int32_t> epoch_of(const Task& task) const;
  bool contains(const Task& task) const { return epoch_of(task).has_value(); }
  void reset_epochs();

  friend bool operator==(const TaskSet&, const TaskSet&) = default;

 private:
  std::vector<Entry> entries_;
};

// The index is a Role.
using Tasks = std::array<TaskSet, kRoles.size()>;
// A target never changes once it is shared.
using SharedTasks = std::shared_ptr<const Tasks>;

// These compare role by role, and ignore epochs.
bool contains_all(const Tasks& tasks, const Tasks& part);
bool overlap(const Tasks& left, const Tasks& right);
size_t memory_bytes(const Tasks& tasks);

// How far a member's local state of a task has got in the task's changelogs.
struct TaskOffset {
  std::string subtopology;
  int32_t partition = 0;
  int64_t offset = 0;
};
using SharedOffsets = std::shared_ptr<const std::vector<TaskOffset>>;  // It is null until a member reports offsets.

}  // namespace pelton::broker::streams_group
