#include "reactor/core/stall_monitor.h"

#include <algorithm>

#include "reactor/base/duration.h"

namespace pelton {

void StallMonitor::sample(uint64_t now_ns) {
  if (observer_ != nullptr) sample_ = observer_->thread_times();
  sampled_ns_ = now_ns;
  busy_ns_ = 0;
}

void StallMonitor::report(uint64_t began_ns, uint64_t ended_ns) {
  if (observer_ == nullptr) return;
  LoopStall stall{.began_ns = began_ns, .duration_ns = ended_ns - began_ns};
  // The thread can lose its core in an iteration that has no work.
  if (longest_ns_ == 0) longest_ = kind_ != 0 ? name_ : "Loop::run";
  switch_to(0);
  stall.work = readable_name(longest_);

  const ThreadTimes before = sample_;
  const uint64_t earlier_cpu_ns = before.cpu_ns + (busy_ns_ - stall.duration_ns);
  sample(ended_ns);
  stall.cpu_ns = std::min(time_between(earlier_cpu_ns, sample_.cpu_ns), stall.duration_ns);
  if (sample_.run_queue_ns) {
    const uint64_t off_cpu_ns = stall.duration_ns - stall.cpu_ns;
    const uint64_t no_core_ns =
        std::min(time_between(before.run_queue_ns.value_or(0), *sample_.run_queue_ns), off_cpu_ns);
    stall.no_core_ns = no_core_ns;
    stall.asleep_ns = off_cpu_ns - no_core_ns;
  }
  observer_->on_stall(stall);
}

}  // namespace pelton
