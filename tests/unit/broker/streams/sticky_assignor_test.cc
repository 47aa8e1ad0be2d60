#include "broker/coordinator/streams/sticky_assignor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace pelton::broker::streams_group::sticky_assignor_test {
namespace {

void add_member(AssignorInput& input, std::string process) {
  input.members.push_back({.process_id = std::move(process), .target = std::make_shared<const Tasks>()});
}

// Assigns, adopts the result as the previous targets, and returns the number of active tasks that are new to a member.
size_t reassign(AssignorInput& input) {
  const std::vector<Tasks> targets = assign_sticky(input);
  size_t moved = 0;
  for (size_t i = 0; i < targets.size(); ++i) {
    for (const Task& task : targets[i][kActive].list())
      moved += (*input.members[i].target)[kActive].contains(task) ? 0 : 1;
    input.members[i].target = std::make_shared<const Tasks>(targets[i]);
  }
  return moved;
}

void check_targets(const AssignorInput& input) {
  using TaskId = std::pair<std::string_view, int32_t>;
  std::map<TaskId, size_t> active;
  std::map<TaskId, std::set<std::string>> processes;
  std::set<std::string> all_processes;
  std::set<size_t> counts;
  for (const AssignorInput::Member& member : input.members) {
    all_processes.insert(member.process_id);
    counts.insert((*member.target)[kActive].size());
    for (Role role : kRoles) {
      for (const Task& task : (*member.target)[role].list()) {
        active[{task.subtopology, task.partition}] += role == kActive ? 1 : 0;
        EXPECT_TRUE((processes[{task.subtopology, task.partition}].insert(member.process_id).second));
      }
    }
  }
  EXPECT_LE(*counts.rbegin() - *counts.begin(), 1U);
  const size_t copies = std::min(static_cast<size_t>(input.standby_replicas) + 1, all_processes.size());
  size_t tasks = 0;
  for (const auto& [id, count, stateful] : input.subtopologies) {
    for (int32_t partition = 0; partition < count; ++partition, ++tasks) {
      EXPECT_EQ((active[{id, partition}]), 1U);
      EXPECT_EQ((processes[{id, partition}].size()), stateful ? copies : 1);
    }
  }
  EXPECT_EQ(active.size(), tasks);
}

TEST(StickyAssignorTest, RandomChangesKeepTheTargetsCompleteBalancedAndSticky) {
  std::mt19937 random(1);
  auto below = [&](size_t bound) { return random() % bound; };
  AssignorInput input{.subtopologies = {{"0", 1, true}, {"1", 1, false}, {"2", 1, true}}};
  for (int step = 0; step < 200 && !HasFailure(); ++step) {
    if (input.members.size() < 2 + below(8)) {
      add_member(input, std::to_string(below(4)));
    } else {
      input.members.erase(input.members.begin() + static_cast<std::ptrdiff_t>(below(input.members.size())));
    }
    input.subtopologies[below(3)].tasks = static_cast<int32_t>(1 + below(9));
    input.standby_replicas = static_cast<int32_t>(below(3));
    reassign(input);
    check_targets(input);
    EXPECT_EQ(reassign(input), 0U);
  }
}

TEST(StickyAssignorTest, NewMemberTakesOnlyItsShare) {
  AssignorInput input{.subtopologies = {{"0", 6, true}, {"1", 6, true}}};
  for (const char* process : {"a", "b"}) add_member(input, process);
  reassign(input);
  add_member(input, "c");
  EXPECT_EQ(reassign(input), 4U);
  for (const auto& entry : (*input.members[2].target)[kActive].entries()) EXPECT_EQ(entry.partitions.size(), 2U);
}

TEST(StickyAssignorTest, FewTasksSpreadOverProcesses) {
  AssignorInput input{.subtopologies = {{"0", 2, false}}};
  for (const char* process : {"a", "a", "b", "b"}) add_member(input, process);
  const std::vector<Tasks> targets = assign_sticky(input);
  EXPECT_EQ(targets[0][kActive].size() + targets[1][kActive].size(), 1U);
}

TEST(StickyAssignorTest, StandbyTakesOverFromALostMember) {
  AssignorInput input{.subtopologies = {{"0", 3, true}}, .standby_replicas = 1};
  for (const char* process : {"a", "b", "c"}) add_member(input, process);
  reassign(input);
  const SharedTasks lost = input.members[0].target;
  const Task task = (*lost)[kActive].list().at(0);
  input.members.erase(input.members.begin());
  const size_t heir = (*input.members[0].target)[kStandby].contains(task) ? 0 : 1;
  EXPECT_TRUE(assign_sticky(input)[heir][kActive].contains(task));
}

TEST(StickyAssignorTest, MostRecentStandbyTakesOver) {
  AssignorInput input{.subtopologies = {{"0", 1, true}}};
  for (int64_t offset : {5, 90, 7}) {
    add_member(input, std::to_string(offset));
    AssignorInput::Member& member = input.members.back();
    member.target = std::make_shared<const Tasks>(Tasks{TaskSet(), TaskSet(std::vector{Task{"0", 0}})});
    member.offsets = std::make_shared<const std::vector<TaskOffset>>(std::vector<TaskOffset>{{"0", 0, offset}});
  }
  EXPECT_EQ(assign_sticky(input)[1][kActive].size(), 1U);
}

TEST(StickyAssignorTest, MostRecentLocalStateAttractsATask) {
  AssignorInput input{.subtopologies = {{"0", 1, true}}};
  for (int64_t offset : {5, 90, 7}) {
    add_member(input, std::to_string(offset));
    input.members.back().offsets = std::make_shared<const std::vector<TaskOffset>>(
        std::vector<TaskOffset>{{"0", 0, offset}, {"0", 1, 0}, {"0", -1, 0}, {"other", 0, 0}});
  }
  EXPECT_EQ(assign_sticky(input)[1][kActive].size(), 1U);
}

}  // namespace
}  // namespace pelton::broker::streams_group::sticky_assignor_test
