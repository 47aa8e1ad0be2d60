#include "reactor/core/stall_monitor.h"

#include <algorithm>

#include "reactor/base/duration.h"

namespace pelton {
namespace {

LoopStall late_start(uint64_t ended_ns, uint64_t duration_ns, std::optional<uint64_t> no_core_ns) {
  LoopStall stall{.began_ns = ended_ns - duration_ns, .duration_ns = duration_ns, .work = "Io::poll"};
  if (!no_core_ns) return stall;
  stall.no_core_ns = std::min(*no_core_ns, duration_ns);
  stall.asleep_ns = duration_ns - *stall.no_core_ns;
  return stall;
}

}  // namespace

void StallMonitor::note_freeze(TimeSpan gap) {
  if (observer_ == nullptr) return;
  const TimeSpan freeze = observer_->last_freeze(gap.to_ns).within(gap);
  if (freeze.length_ns() > 0) freezes_[freeze_count_++ % freezes_.size()] = freeze;
}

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
  publish(stall, stall.no_core_ns.value_or(0) + stall.cpu_ns);
}

// Only a thread that has work waits for a core, and a deadline that has passed is work too.
void StallMonitor::examine_pause(std::optional<uint64_t> deadline_ns) {
  const uint64_t paused_ns = began_ns_ - pause_ns_;
  const ThreadTimes before = sample_;
  const uint64_t earlier_cpu_ns = before.cpu_ns + busy_ns_;
  const uint64_t earlier_ns = time_between(sampled_ns_, paused_ns);
  sample(began_ns_);
  pause_no_core_ns_.reset();
  uint64_t duration_ns = 0;
  if (sample_.run_queue_ns && before.run_queue_ns) {
    const uint64_t queued_ns = time_between(*before.run_queue_ns, *sample_.run_queue_ns);
    pause_no_core_ns_ = std::min(queued_ns, pause_ns_);
    // Several short waits between the sample and the pause are no stall.
    if (queued_ns > earlier_ns) duration_ns = *pause_no_core_ns_;
  }
  const uint64_t due_ns = std::max(deadline_ns.value_or(began_ns_), paused_ns);
  // The kernel may extend a timeout of epoll by 0.5%.
  duration_ns = std::max(duration_ns, time_between(due_ns + ((due_ns - paused_ns) / 128), began_ns_));
  if (!deadline_ns || *deadline_ns > paused_ns) return report_late_start(duration_ns, true);

  // A poll that does not wait still submits sends and writes.
  LoopStall stall = late_start(began_ns_, duration_ns, pause_no_core_ns_);
  stall.cpu_ns = std::min(time_between(earlier_cpu_ns, sample_.cpu_ns), duration_ns);
  if (stall.asleep_ns) stall.asleep_ns = time_between(stall.cpu_ns, *stall.asleep_ns);
  ++late_starts_;
  publish(stall, stall.no_core_ns.value_or(0) + stall.cpu_ns);
}

void StallMonitor::note_arrival(uint64_t arrived_ns) {
  const uint64_t waited_ns = std::min(time_between(arrived_ns, began_ns_), pause_ns_);
  if (last_stall_end_ns_ != began_ns_) return report_late_start(waited_ns, true);
  // The stall has been reported already, but it may have begun earlier than that report knew.
  const uint64_t known_from_ns = recent_[(stalls_ - 1) % recent_.size()].began_ns;
  const uint64_t earlier_ns = time_between(began_ns_ - waited_ns, known_from_ns);
  if (earlier_ns <= kStallNs) return;
  LoopStall stall =
      late_start(known_from_ns, earlier_ns, pause_no_core_ns_ ? std::optional<uint64_t>(0) : std::nullopt);
  stall.while_waiting = true;
  ++late_starts_;
  publish(stall, earlier_ns);
  last_stall_end_ns_ = began_ns_;
}

void StallMonitor::report_late_start(uint64_t duration_ns, bool while_waiting) {
  if (duration_ns <= kStallNs) return;
  LoopStall stall = late_start(began_ns_, duration_ns, pause_no_core_ns_);
  stall.while_waiting = while_waiting;
  ++late_starts_;
  publish(stall, duration_ns);
}

void StallMonitor::publish(LoopStall stall, uint64_t lost_ns) {
  last_stall_end_ns_ = stall.began_ns + stall.duration_ns;
  stall.frozen_ns = frozen_between(stall.began_ns, last_stall_end_ns_);
  recent_[stalls_++ % recent_.size()] = {stall.began_ns, last_stall_end_ns_, lost_ns};
  observer_->on_stall(stall);
}

uint64_t StallMonitor::lost_between(uint64_t from_ns, uint64_t to_ns) const {
  uint64_t lost_ns = 0;
  for (const RecentStall& stall : recent_) {
    lost_ns +=
        std::min(time_between(std::max(stall.began_ns, from_ns), std::min(stall.ended_ns, to_ns)), stall.lost_ns);
  }
  const uint64_t running_ns = time_between(std::max(began_ns_, from_ns), to_ns);
  if (observer_ != nullptr && running_ns > kStallNs && sample_.run_queue_ns) {
    const uint64_t no_core_ns = time_between(*sample_.run_queue_ns, observer_->thread_times().run_queue_ns.value_or(0));
    lost_ns += std::min(no_core_ns, running_ns);
  }
  // A long freeze is a stall too.
  return std::max(lost_ns, frozen_between(from_ns, to_ns));
}

uint64_t StallMonitor::frozen_between(uint64_t from_ns, uint64_t to_ns) const {
  uint64_t frozen_ns = 0;
  for (const TimeSpan& freeze : freezes_) frozen_ns += freeze.within({from_ns, to_ns}).length_ns();
  const TimeSpan running{std::max(ended_ns_, from_ns), to_ns};
  if (observer_ == nullptr || running.length_ns() <= kMinFreezeNs) return frozen_ns;
  return frozen_ns + observer_->last_freeze(to_ns).within(running).length_ns();
}

uint64_t StallMonitor::stalled_between(uint64_t from_ns, uint64_t to_ns) const {
  uint64_t stalled_ns = 0;
  for (const RecentStall& stall : recent_) {
    stalled_ns += time_between(std::max(stall.began_ns, from_ns), std::min(stall.ended_ns, to_ns));
  }
  return stalled_ns;
}

}  // namespace pelton
