// StallMonitor finds and explains the stalls of one event loop. A stall is a long iteration, or a time between two
// iterations in which the loop had work and did not run (docs/design/monitoring.md#loop-stalls).
//
// It does nothing without an observer, so simulations and clients do not depend on the machine. With one, it reads the
// coarse clock when the kind of work changes, and the thread's times between some iterations.
//
// The thread's CPU time and its time in the run queue take two system calls, which is too much for each iteration. They
// are sampled at intervals, and again after a stall. The rest of the stall was sleep. An idle shard takes no samples.
//
// After a sleep of more than kStallNs, three signs show that work was waiting:
// - The thread has been in the run queue, where it is only after a wake-up.
// - The sleep has outlasted its deadline.
// - A socket's last segment is old (TCP_INFO). The broker checks that (broker/network/net/socket_wait.h).
//
// A freeze is a time in which the machine did not run the process. It can be shorter than a stall. The observer finds
// it, and it counts for this loop as far as the loop was inside one pause or one iteration.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "reactor/base/duration.h"
#include "reactor/core/work_name.h"

namespace pelton {

// The kernel's totals for one thread.
struct ThreadTimes {
  uint64_t cpu_ns = 0;
  std::optional<uint64_t> run_queue_ns;  // The thread was runnable without a core. Not every kernel reports that.
};

struct TimeSpan {
  [[nodiscard]] uint64_t length_ns() const { return time_between(from_ns, to_ns); }
  [[nodiscard]] TimeSpan within(TimeSpan other) const {
    return {std::max(from_ns, other.from_ns), std::min(to_ns, other.to_ns)};
  }

  uint64_t from_ns = 0;
  uint64_t to_ns = 0;
};

struct LoopStall {
  uint64_t began_ns = 0;
  uint64_t duration_ns = 0;
  std::string_view work;  // The work that ran longest. The text is static.
  uint64_t cpu_ns = 0;
  // The rest of the duration is divided between these two, if the kernel reports the time in the run queue.
  std::optional<uint64_t> no_core_ns;
  std::optional<uint64_t> asleep_ns;
  bool while_waiting = false;  // The loop had asked to be woken, and has woken late.
  uint64_t frozen_ns = 0;      // This part of the duration lies in a freeze.
};

// The loop's thread calls these methods.
class StallObserver {
 public:
  // Returns the loop's clock as of the kernel's last tick. It must be much cheaper than Io::now_ns().
  virtual uint64_t coarse_now_ns() = 0;
  virtual ThreadTimes thread_times() = 0;
  virtual void on_stall(const LoopStall& stall) = 0;
  // Work has begun to wait for something, which a freeze could be mistaken for.
  virtual void watch_for_freezes() = 0;
  virtual TimeSpan last_freeze(uint64_t now_ns) = 0;

 protected:
  ~StallObserver() = default;
};

class StallMonitor {
 public:
  static constexpr uint64_t kStallNs = 10'000'000;
  static constexpr uint64_t kMinFreezeNs = 2'000'000;
  // The thread's times are sampled after this much work, or this much time. Both bound the error of a report, because
  // the sample before a stall is older than its start.
  static constexpr uint64_t kSampleAfterWorkNs = 2'000'000;
  static constexpr uint64_t kSampleAfterNs = 50'000'000;

  // The observer must stay until it is replaced. Null turns the monitor off.
  void set_observer(StallObserver* observer) { observer_ = observer; }

  // Calls a function that returns its name. Consecutive calls of one function count as one piece of work.
  template <class... Parameters, class... Arguments>
  void run(WorkName (*function)(Parameters...), Arguments&&... arguments) {
    const auto kind = reinterpret_cast<uintptr_t>(function);
    if (kind != kind_) switch_to(kind);
    name_ = function(std::forward<Arguments>(arguments)...);
  }

  // Returns the last reading of the coarse clock, or 0 without an observer.
  [[nodiscard]] uint64_t last_tick_ns() const { return tick_ns_; }
  // Returns a new reading, or 0 without an observer.
  [[nodiscard]] uint64_t read_tick_ns() const { return observer_ != nullptr ? observer_->coarse_now_ns() : 0; }

  // `deadline_ns` is that of the poll that has just ended.
  void begin_iteration(uint64_t now_ns, std::optional<uint64_t> deadline_ns) {
    pause_ns_ = observer_ != nullptr && ended_ns_ != 0 ? now_ns - ended_ns_ : 0;
    began_ns_ = ended_ns_ = now_ns;
    if (pause_ns_ > kMinFreezeNs) note_freeze({now_ns - pause_ns_, now_ns});
    if (pause_ns_ > kStallNs) examine_pause(deadline_ns);
  }
  // Returns how long the loop has not run before this iteration. It is 0 without an observer.
  [[nodiscard]] uint64_t pause_ns() const { return pause_ns_; }
  // Call it with the arrival time of work that has ended that pause.
  void note_arrival(uint64_t arrived_ns);
  // Returns whether work that is found now may have waited for a stall.
  [[nodiscard]] bool follows_stall() const { return began_ns_ < last_stall_end_ns_ + kStallNs && stalls_ > 0; }
  // Returns the part of this time in which the loop could not attend to its work, including the running iteration. A
  // sleep in a system call does not count, because it is a wait for something else.
  // A request's wait loses this time, as far as the last 16 stalls and the last 16 freezes show it.
  [[nodiscard]] uint64_t lost_between(uint64_t from_ns, uint64_t to_ns) const;
  // Returns the part of this time that lies in a freeze, including the running iteration.
  [[nodiscard]] uint64_t frozen_between(uint64_t from_ns, uint64_t to_ns) const;
  void watch_for_freezes() const {
    if (observer_ != nullptr) observer_->watch_for_freezes();
  }
  // Returns the part of this time that lies in any stall.
  [[nodiscard]] uint64_t stalled_between(uint64_t from_ns, uint64_t to_ns) const;
  // Counts the stalls between iterations.
  [[nodiscard]] uint64_t late_starts() const { return late_starts_; }

  void end_iteration(uint64_t began_ns, uint64_t ended_ns) {
    ended_ns_ = ended_ns;
    add_busy_time(ended_ns - began_ns);
    if (ended_ns - began_ns > kMinFreezeNs) note_freeze({began_ns, ended_ns});
    if (ended_ns - began_ns > kStallNs) {
      report(began_ns, ended_ns);
    } else {
      sample_if_due(ended_ns);
    }
    kind_ = 0;
    longest_ns_ = 0;
  }
  // A loop that polls without finding work calls these two instead.
  void add_busy_time(uint64_t busy_ns) { busy_ns_ += busy_ns; }
  void sample_if_due(uint64_t now_ns) {
    if (busy_ns_ >= kSampleAfterWorkNs || now_ns - sampled_ns_ >= kSampleAfterNs) sample(now_ns);
  }

 private:
  struct RecentStall {
    uint64_t began_ns = 0;
    uint64_t ended_ns = 0;
    uint64_t lost_ns = 0;
  };

  void switch_to(uintptr_t kind) {
    const uint64_t tick_ns = read_tick_ns();
    if (kind_ != 0 && tick_ns - tick_ns_ > longest_ns_) {
      longest_ns_ = tick_ns - tick_ns_;
      longest_ = name_;
    }
    tick_ns_ = tick_ns;
    kind_ = kind;
  }
  void note_freeze(TimeSpan gap);
  void sample(uint64_t now_ns);
  void report(uint64_t began_ns, uint64_t ended_ns);
  void examine_pause(std::optional<uint64_t> deadline_ns);
  void report_late_start(uint64_t duration_ns, bool while_waiting);
  void publish(LoopStall stall, uint64_t lost_ns);

  StallObserver* observer_ = nullptr;
  uintptr_t kind_ = 0;  // It identifies the function that ran last in this iteration, and is 0 before the first.
  WorkName name_ = "";
  uint64_t tick_ns_ = 0;
  WorkName longest_ = "";
  uint64_t longest_ns_ = 0;
  ThreadTimes sample_;
  uint64_t sampled_ns_ = 0;
  uint64_t busy_ns_ = 0;  // The loop has been busy for this long since the sample.
  uint64_t began_ns_ = 0;
  uint64_t ended_ns_ = 0;
  uint64_t pause_ns_ = 0;
  std::optional<uint64_t> pause_no_core_ns_;
  uint64_t last_stall_end_ns_ = 0;
  uint64_t late_starts_ = 0;
  size_t stalls_ = 0;
  std::array<RecentStall, 16> recent_{};
  size_t freeze_count_ = 0;
  std::array<TimeSpan, 16> freezes_{};
};

}  // namespace pelton
