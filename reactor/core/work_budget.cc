#include "reactor/core/work_budget.h"

#include <algorithm>
#include <utility>

#include "reactor/core/io.h"
#include "reactor/core/stall_monitor.h"

namespace pelton {

void WorkBudget::renew() {
  used_ns_ = 0;
  used_units_ = 0;
  spent_ = false;
}

size_t WorkBudget::inline_limit(size_t usual) { return ends_at_random_ && io_.random() % 8 == 0 ? 0 : usual; }

uint64_t WorkBudget::charge(uint64_t since_ns, size_t units) {
  const uint64_t now_ns = io_.now_ns();
  // All time of deferred work counts, including the items before a step has read the clock.
  used_ns_ += now_ns - std::max(running_deferred_ ? 0 : since_ns, std::exchange(charged_until_ns_, now_ns));
  used_units_ += units;
  spent_ = spent_ || used_ns_ >= kTimeNs || used_units_ >= kMaxUnits || (ends_at_random_ && io_.random() % 8 == 0);
  return now_ns;
}

// The first one runs even if the budget is spent, so that a stream of new work cannot starve the queue.
void WorkBudget::run_deferred(StallMonitor* monitor) {
  IntrusiveList<DeferredWork, DeferredWork> due;
  due.swap(queue_);
  running_deferred_ = true;
  charged_until_ns_ = io_.now_ns();
  while (!due.empty()) {
    DeferredWork& work = due.front();
    due.pop_front();
    if (monitor != nullptr) {
      monitor->run(work.run_, work.owner_);
    } else {
      work.run_(work.owner_);
    }
    charge(charged_until_ns_, 1);
    if (spent_) break;
  }
  running_deferred_ = false;
  queue_.splice(queue_.begin(), due);
}

void WorkStep::start_timing() {
  timed_ = true;
  checked_ns_ = budget_.io_.now_ns();
}

bool WorkStep::check() {
  if (yielded_) return true;
  if (!timed_) {
    start_timing();
    budget_.used_units_ += std::exchange(unchecked_, 0);
    return false;
  }
  checked_ns_ = budget_.charge(checked_ns_, unchecked_);
  yielded_ = budget_.spent_ || (budget_.has_deferred() && !budget_.running_deferred_);
  if (!yielded_) unchecked_ = 0;
  return yielded_;
}

}  // namespace pelton
