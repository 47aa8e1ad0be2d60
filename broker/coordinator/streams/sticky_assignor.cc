#include "broker/coordinator/streams/sticky_assignor.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <limits>
#include <map>
#include <set>
#include <tuple>
#include <utility>

namespace pelton::broker::streams_group {
namespace {

// Members and processes are identified by their indexes.
class StickyAssignment {
 public:
  explicit StickyAssignment(const AssignorInput& input) : input_(input), members_(input.members.size()) {
    list_tasks();
    list_processes();
    for (size_t member = 0; member < members_.size(); ++member) add_candidates(member);
    for (Placement& task : tasks_) std::ranges::sort(task.candidates);
  }

  std::vector<Tasks> run() {
    assign_active();
    assign_standby();
    std::vector<Tasks> targets;
    targets.reserve(members_.size());
    for (MemberLoad& member : members_)
      targets.push_back({TaskSet(std::move(member.tasks[kActive])), TaskSet(std::move(member.tasks[kStandby]))});
    return targets;
  }

 private:
  // A member that has state of a task. The best candidate sorts first.
  struct Candidate {
    enum Kind : uint8_t { kWasActive, kWasStandby, kHasLocalState };

    Kind kind;
    int64_t negated_offset;
    size_t member;

    friend auto operator<=>(const Candidate&, const Candidate&) = default;
  };
  struct Placement {
    Task task;
    bool stateful = false;
    std::vector<Candidate> candidates;
    std::vector<size_t> processes;  // These have received the task. The first has it as active.
  };
  struct MemberLoad {
    size_t count() const { return tasks[kActive].size() + tasks[kStandby].size(); }

    size_t process = 0;
    std::array<std::vector<Task>, 2> tasks;
  };
  struct ProcessLoad {
    std::set<std::pair<size_t, size_t>> members;  // These are pairs of a task count and a member.
    size_t tasks = 0;
  };
  // The least loaded member comes first. Among equals, the process with the fewest tasks for each member comes first.
  using Rank = std::tuple<size_t, double, size_t>;

  void list_tasks() {
    for (const AssignorInput::Subtopology& subtopology : input_.subtopologies) {
      ranges_[subtopology.id] = {tasks_.size(), subtopology.tasks};
      for (int32_t partition = 0; partition < subtopology.tasks; ++partition)
        tasks_.push_back({.task = {subtopology.id, partition}, .stateful = subtopology.stateful});
    }
  }

  void list_processes() {
    std::map<std::string_view, size_t> indexes;
    for (size_t member = 0; member < members_.size(); ++member) {
      const size_t process = indexes.try_emplace(input_.members[member].process_id, indexes.size()).first->second;
      processes_.resize(indexes.size());
      processes_[process].members.emplace(0, member);
      members_[member].process = process;
    }
    for (size_t process = 0; process < processes_.size(); ++process) ranking_.insert(rank_of(process));
  }

  void add_candidates(size_t member) {
    auto add = [&](const Task& task, Candidate::Kind kind, int64_t offset) {
      auto range = ranges_.find(task.subtopology);
      if (range == ranges_.end() || task.partition < 0 || task.partition >= range->second.second) return;
      tasks_[range->second.first + static_cast<size_t>(task.partition)].candidates.push_back({kind, -offset, member});
    };
    const AssignorInput::Member& input = input_.members[member];
    for (Role role : kRoles) {
      for (const Task& task : (*input.target)[role].list())
        add(task, role == kActive ? Candidate::kWasActive : Candidate::kWasStandby, 0);
    }
    if (!input.offsets) return;
    for (const auto& [subtopology, partition, offset] : *input.offsets) {
      // A client reports a negative offset for a task that it is running, whose state is up to date.
      const Task task{subtopology, partition};
      add(task, (*input.target)[kStandby].contains(task) ? Candidate::kWasStandby : Candidate::kHasLocalState,
          offset < 0 ? std::numeric_limits<int64_t>::max() : offset);
    }
  }

  // A member that has to give up tasks keeps a part of each subtopology, because subtopologies differ in their work.
  std::vector<Placement*> by_partition() {
    std::vector<Placement*> order;
    order.reserve(tasks_.size());
    for (Placement& task : tasks_) order.push_back(&task);
    std::ranges::sort(order, {}, [](const Placement* each) { return std::pair(each->task.partition, each); });
    return order;
  }

  void assign_active() {
    set_quota(tasks_.size());
    const std::vector<Placement*> order = by_partition();
    for (Candidate::Kind worst : {Candidate::kWasActive, Candidate::kHasLocalState}) {
      for (Placement* task : order) {
        if (task->processes.empty()) give_to_candidate(*task, kActive, worst);
      }
    }
    for (Placement& task : tasks_) {
      if (task.processes.empty()) give_to_least_loaded(task, kActive);
    }
  }

  void assign_standby() {
    const size_t replicas = std::min(static_cast<size_t>(std::max(input_.standby_replicas, 0)), processes_.size() - 1);
    set_quota(tasks_.size() + replicas * static_cast<size_t>(std::ranges::count(tasks_, true, &Placement::stateful)));
    auto lacks_replica = [&](const Placement& task) { return task.stateful && task.processes.size() <= replicas; };
    for (Placement* task : by_partition()) {
      while (lacks_replica(*task) && give_to_candidate(*task, kStandby, Candidate::kHasLocalState)) {
      }
    }
    for (Placement& task : tasks_) {
      while (lacks_replica(task)) give_to_least_loaded(task, kStandby);
    }
  }

  // Every member may have `quota_` tasks, and `extra_tasks_` members may have one more.
  void set_quota(size_t total) {
    quota_ = total / members_.size();
    extra_tasks_ = total % members_.size();
    for (const MemberLoad& member : members_) {
      if (member.count() > quota_ && extra_tasks_ > 0) --extra_tasks_;
    }
  }

  bool give_to_candidate(Placement& task, Role role, Candidate::Kind worst) {
    for (const Candidate& candidate : task.candidates) {
      if (candidate.kind > worst) break;
      const MemberLoad& member = members_[candidate.member];
      const bool has_room = member.count() < quota_ + (extra_tasks_ > 0 ? 1 : 0);
      if (!has_room || has_task(member.process, task)) continue;
      give(task, role, candidate.member);
      return true;
    }
    return false;
  }

  // Some process must be without the task.
  void give_to_least_loaded(Placement& task, Role role) {
    auto best = std::ranges::find_if(ranking_, [&](const Rank& rank) { return !has_task(std::get<2>(rank), task); });
    give(task, role, processes_[std::get<2>(*best)].members.begin()->second);
  }

  void give(Placement& task, Role role, size_t index) {
    MemberLoad& member = members_[index];
    ProcessLoad& process = processes_[member.process];
    if (member.count() == quota_ && extra_tasks_ > 0) --extra_tasks_;
    ranking_.erase(rank_of(member.process));
    process.members.erase({member.count(), index});
    member.tasks[role].push_back(task.task);
    task.processes.push_back(member.process);
    ++process.tasks;
    process.members.emplace(member.count(), index);
    ranking_.insert(rank_of(member.process));
  }

  static bool has_task(size_t process, const Placement& task) {
    return std::ranges::find(task.processes, process) != task.processes.end();
  }

  Rank rank_of(size_t index) const {
    const ProcessLoad& process = processes_[index];
    const double load = static_cast<double>(process.tasks) / static_cast<double>(process.members.size());
    return {process.members.begin()->first, load, index};
  }

  const AssignorInput& input_;
  std::vector<Placement> tasks_;
  std::map<std::string_view, std::pair<size_t, int32_t>> ranges_;  // It has each subtopology's first task and count.
  std::vector<MemberLoad> members_;
  std::vector<ProcessLoad> processes_;
  std::set<Rank> ranking_;
  size_t quota_ = 0;
  size_t extra_tasks_ = 0;
};

}  // namespace

std::vector<Tasks> assign_sticky(const AssignorInput& input) {
  if (input.members.empty()) return {};
  return StickyAssignment(input).run();
}

}  // namespace pelton::broker::streams_group
