// GroupTasks lets an operation on one group take several steps and still be atomic: while a group has a task, its
// requests and other tasks wait in a queue. The group's timers keep running, so each step looks the group up again.
//
// The GroupMap owns it, on one shard. A task waits only for the shard's work budget. Each waiter is a request, the
// coordinator's sweep, a job, or a classic group's timeout or write, so the limits on requests and members bound them.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <string>
#include <string_view>

#include "broker/coordinator/runtime/state_machine.h"
#include "proto/messages/error_code.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::group {

class GroupTasks {
 public:
  [[nodiscard]] bool empty() const { return queues_.empty(); }
  // Returns true if a new request has to wait, behind a task or behind other waiters.
  [[nodiscard]] bool is_busy(std::string_view group_id) const { return queues_.contains(group_id); }
  [[nodiscard]] bool has_task(std::string_view group_id) const;

  // Runs the first step of `task` inside the call, and the others as deferred work. It first finishes the group's
  // previous task. `owner` may be null. It gets the error if the coordinator is unloaded before the task has ended.
  void run(WorkBudget& budget, std::string_view group_id, coordinator::SteppedWork task,
           coordinator::Continuation* owner = nullptr);
  // Does the same for a task whose first step has already run. The group must have no task.
  void defer(WorkBudget& budget, std::string_view group_id, coordinator::SteppedWork task,
             coordinator::Continuation* owner = nullptr);
  // Calls `then` from deferred work when the group has no task and the earlier waiters have run, or with an error if
  // the coordinator is unloaded.
  void wait(WorkBudget& budget, std::string_view group_id, coordinator::Continuation& then);
  // Runs the group's task to its end, for a caller that cannot wait.
  void finish(std::string_view group_id);
  void unloaded(proto::ErrorCode error);

 private:
  struct Queue {
    Queue(GroupTasks& its_tasks, WorkBudget& its_budget) : tasks(its_tasks), budget(its_budget) {}
    void run_task(WorkStep& step);
    void run();

    GroupTasks& tasks;
    WorkBudget& budget;
    std::string_view group_id;  // It is a view of the map's key.
    coordinator::SteppedWork task;
    coordinator::Continuation* owner = nullptr;
    std::list<coordinator::Continuation*> waiters;
    DeferredWork work = DeferredWork::bind<&Queue::run>(this);
  };

  // Creates the queue if necessary. A queue is pending or running for as long as it exists.
  Queue& queue_of(WorkBudget& budget, std::string_view group_id);

  std::map<std::string, Queue, std::less<>> queues_;
};

}  // namespace pelton::broker::group
