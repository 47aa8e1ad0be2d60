#include "broker/coordinator/streams/reconciliation.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace pelton::broker::streams_group {
namespace {

using TaskLists = std::array<std::vector<Task>, kRoles.size()>;

Tasks to_sets(TaskLists lists) {
  return {TaskSet(std::move(lists[kActive])), TaskSet(std::move(lists[kStandby])), TaskSet(std::move(lists[kWarmup]))};
}

// A request that does not report its tasks is assumed to own all of them.
bool may_own_any(const ReportedTasks& owned, const Tasks& tasks) { return !owned || overlap(tasks, *owned); }

std::optional<Role> role_of(const Tasks& tasks, const Task& task) {
  const auto* role = std::ranges::find_if(kRoles, [&](Role each) { return tasks[each].contains(task); });
  return role == kRoles.end() ? std::nullopt : std::optional(*role);
}

// A task that stays on its member in another role is not closed, so its state stays in memory. A standby task remains
// assigned until it can become active, and an active task becomes a standby task in the step that revokes it.
CurrentAssignment towards_target(const Member& member, int32_t revoking_epoch, const ReportedTasks& owned) {
  const Group& group = member.group;
  const Tasks& assigned = member.current.assigned;
  const Tasks& target = *group.target_of(member.id);
  TaskLists kept;     // The member has these while it revokes other tasks.
  TaskLists granted;  // The member has these if it need not revoke anything.
  bool has_unreleased = false;
  for (Role role : kRoles) {
    for (Task task : target[role].list()) {
      const std::optional<Role> held_as = role_of(assigned, task);
      if (held_as == role) {
        task.epoch = *assigned[role].epoch_of(task);
        kept[role].push_back(task);
        granted[role].push_back(task);
        continue;
      }
      const bool is_free = group.is_free_for(member, task, role);
      has_unreleased = has_unreleased || !is_free;
      if (held_as && role == kActive) {
        kept[*held_as].push_back(task);
        if (!is_free) granted[*held_as].push_back(task);
      } else if (held_as && is_free) {
        kept[role].push_back(task);
      }
      if (role == kActive) task.epoch = group.target_epoch();
      if (is_free) granted[role].push_back(task);
    }
  }

  Tasks remaining = to_sets(std::move(kept));
  TaskLists dropped;
  for (Role role : kRoles) {
    for (const Task& task : assigned[role].list()) {
      const std::optional<Role> stays_as = role_of(remaining, task);
      if (!stays_as || (role == kActive && stays_as != kActive)) dropped[role].push_back(task);
    }
  }
  Tasks revoking = to_sets(std::move(dropped));
  const int32_t previous_epoch = member.current.epoch;
  if (revoking != Tasks{} && may_own_any(owned, revoking))
    return {revoking_epoch, previous_epoch, MemberState::kUnrevokedTasks, std::move(remaining), std::move(revoking)};
  const MemberState state = has_unreleased ? MemberState::kUnreleasedTasks : MemberState::kStable;
  return {group.target_epoch(), previous_epoch, state, to_sets(std::move(granted)), {}};
}

}  // namespace

std::optional<CurrentAssignment> next_assignment(const Member& member, const ReportedTasks& owned) {
  const CurrentAssignment& current = member.current;
  const int32_t target_epoch = member.group.target_epoch();
  if (current.state == MemberState::kStable && current.epoch == target_epoch) return std::nullopt;
  int32_t revoking_epoch = current.epoch;
  if (current.state == MemberState::kUnrevokedTasks) {
    if (may_own_any(owned, current.revoking)) return std::nullopt;
    // If the member has to revoke more tasks, a new epoch tells the two revocations apart.
    if (revoking_epoch < target_epoch) ++revoking_epoch;
  }
  CurrentAssignment next = towards_target(member, revoking_epoch, owned);
  if (next == current) return std::nullopt;
  return next;
}

}  // namespace pelton::broker::streams_group
