#include "broker/coordinator/group_type/group_tasks.h"

#include <utility>

#include "reactor/base/check.h"

namespace pelton::broker::group {

bool GroupTasks::has_task(std::string_view group_id) const {
  const auto found = queues_.find(group_id);
  return found != queues_.end() && found->second.task != nullptr;
}

GroupTasks::Queue& GroupTasks::queue_of(WorkBudget& budget, std::string_view group_id) {
  auto [entry, is_new] = queues_.try_emplace(std::string(group_id), *this, budget);
  Queue& queue = entry->second;
  queue.group_id = entry->first;
  if (is_new) budget.defer(queue.work);
  return queue;
}

void GroupTasks::run(WorkBudget& budget, std::string_view group_id, coordinator::SteppedWork task,
                     coordinator::Continuation* owner) {
  finish(group_id);
  WorkStep step(budget);
  if (!task(step)) defer(budget, group_id, std::move(task), owner);
}

void GroupTasks::defer(WorkBudget& budget, std::string_view group_id, coordinator::SteppedWork task,
                       coordinator::Continuation* owner) {
  Queue& queue = queue_of(budget, group_id);
  CHECK(queue.task == nullptr, "a group has one task at a time");
  queue.task = std::move(task);
  queue.owner = owner;
}

void GroupTasks::wait(WorkBudget& budget, std::string_view group_id, coordinator::Continuation& then) {
  queue_of(budget, group_id).waiters.push_back(&then);
}

void GroupTasks::finish(std::string_view group_id) {
  const auto found = queues_.find(group_id);
  if (found == queues_.end()) return;
  for (Queue& queue = found->second; queue.task != nullptr;) {
    WorkStep step(queue.budget);
    queue.run_task(step);
  }
}

void GroupTasks::unloaded(proto::ErrorCode error) {
  for (auto& [group_id, queue] : std::exchange(queues_, {})) {
    if (queue.task != nullptr && queue.owner != nullptr) queue.owner->done(error);
    for (coordinator::Continuation* waiter : queue.waiters) waiter->done(error);
  }
}

// The task is taken out while it runs, because its last step may start the group's next task.
void GroupTasks::Queue::run_task(WorkStep& step) {
  coordinator::SteppedWork running = std::exchange(task, nullptr);
  if (!running(step)) task = std::move(running);
}

void GroupTasks::Queue::run() {
  WorkStep step(budget);
  if (task != nullptr) run_task(step);
  while (task == nullptr && !waiters.empty() && !step.must_yield(WorkBudget::kExpensive)) {
    coordinator::Continuation* waiter = waiters.front();
    waiters.pop_front();
    waiter->done(proto::ErrorCode::kNone);
  }
  if (task != nullptr || !waiters.empty()) return budget.defer(work);
  tasks.queues_.erase(tasks.queues_.find(group_id));
}

}  // namespace pelton::broker::group
