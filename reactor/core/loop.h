// Loop: one shard's turn.
//
//   1. poll: submit what was started, reap what ended (wait only when there is nothing to do)
//   2. run the completions and posted tasks that were ready when the turn began, within a budget
//   3. mailboxes: deliver messages of other shards
//   4. timers that are due
//   5. turn ends: write what was appended in this turn (one pwritev a segment), answer what that
//      satisfies, hand replies to the sockets, send messages that found a full mailbox
//   6. deferred long work within its budget (work_budget.h), and the turn ends that it requests
//
// Owner shard: the thread that calls run_turn. In simulation one thread turns all loops.
// With `shuffle` the order of ready completions is drawn from Io::random, to find hidden order.
//
// Within the first 0.2 ms of an iteration, a plaintext connection on io_uring that has received 64 KiB and has more
// waiting receives again, so that its large requests share one write and one send.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/completion.h"
#include "reactor/core/io.h"
#include "reactor/core/stall_monitor.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"
#include "reactor/core/work_name.h"

namespace pelton {

// Work that runs once at the end of every turn in which it was requested; requests made while it
// runs are served in the same turn, up to a bound of rounds.
struct TurnEndTag;
class TurnEnd : public ListHook<TurnEndTag> {
 public:
  template <auto Method, class Owner>
  static TurnEnd bind(Owner* owner, int phase) {
    const Run run = [](void* self) {
      (static_cast<Owner*>(self)->*Method)();
      return work_name<Method>();
    };
    return TurnEnd(owner, run, phase);
  }
  // Lower phases run first: see the constants below.
  int phase() const { return phase_; }

 private:
  friend class Loop;
  using Run = WorkName (*)(void* owner);
  TurnEnd(void* owner, Run run, int phase) : owner_(owner), run_(run), phase_(phase) {}

  void* owner_;
  Run run_;
  int phase_;
};

// Phases in the order of a turn's end.
inline constexpr int kPhaseWrite = 0;    // appended batches reach their files
inline constexpr int kPhaseAnswer = 1;   // what the writes satisfied is answered
inline constexpr int kPhaseSend = 2;     // replies reach the sockets
inline constexpr int kPhaseMail = 3;     // messages that found a full mailbox
inline constexpr int kPhaseSpare = 4;    // what all others go before: handshakes of new clients
inline constexpr int kPhases = 5;

// What a loop has done since its start. A turn's time is without its sleep.
struct LoopCounters {
  uint64_t turns = 0;
  uint64_t stalled_turns = 0;  // longer than kStallNs
  uint64_t longest_turn_ns = 0;
  uint64_t last_turn_ns = 0;
  uint64_t busy_poll_ns = 0;  // This is the time spent polling for work instead of sleeping.
};

class Loop {
 public:
  static constexpr uint64_t kStallNs = StallMonitor::kStallNs;
  // An iteration runs completions for about this long, and then messages for as long. The rest stays queued in order.
  static constexpr uint64_t kQueueTimeNs = 1'000'000;

  explicit Loop(Io& io, bool shuffle = false);

  Io& io() { return io_; }
  TimerWheel& timers() { return timers_; }
  WorkBudget& budget() { return budget_; }
  // The time of this turn (read once after poll).
  uint64_t now_ns() const { return now_ns_; }
  // In a long iteration with a StallObserver, these two times advance with the kernel's ticks. The first is that of the
  // start of the running work and reads no clock. Use them only to report durations.
  uint64_t recent_ns() const { return std::max(now_ns_, monitor_.last_tick_ns()); }
  uint64_t coarse_now_ns() const { return std::max(now_ns_, monitor_.read_tick_ns()); }
  StallMonitor& monitor() { return monitor_; }
  int64_t wall_ms() { return io_.wall_ms(); }
  const LoopCounters& counters() const { return counters_; }

  // Runs `task` in the next turn (result 0). The task must not be pending.
  void post(Completion& task);
  // Of a task that was posted, if it has not run: it will not.
  void take_back(Completion& task);
  // Runs `end` at the end of this turn.
  void at_turn_end(TurnEnd& end);

  // What to call for step 3; returns whether anything was delivered.
  using Deliver = bool (*)(void* owner);
  // Asked before waiting: prepares for sleep and says whether sleeping is still right.
  using MayWait = bool (*)(void* owner);
  void set_mail(void* owner, Deliver deliver, MayWait may_wait);

  // One turn. `wait` = sleep for work if there is none. Returns whether anything ran.
  bool run_turn(bool wait);
  // Returns until when the loop could sleep, for a caller that waits in an event loop of its own. As in Io::poll, a
  // time in the past means that there is work, and nullopt that there is no deadline.
  std::optional<uint64_t> sleep_deadline() { return wait_deadline(true); }
  // Lets run() poll for up to this long instead of sleeping (busy_poll.h). 0 turns that off.
  void set_busy_poll(uint64_t limit_ns) { busy_poll_ns_ = limit_ns; }
  // When the completions of an iteration have run for this long, their writes and responses do not wait for the rest.
  // 0 turns that off, and kQueueTimeNs for completions too. With `shuffle`, it happens at random.
  void set_flush_interval(uint64_t interval_ns) { flush_interval_ns_ = interval_ns; }
  // Returns whether a queue that has been served since `since_ns` must wait for the next iteration.
  bool queue_time_is_over(uint64_t since_ns);
  // Returns whether the running TurnEnd is part of such a flush, so that more completions of the iteration follow.
  bool flushes_early() const { return flushes_early_; }
  // The operation has just been started, and its data is there. It may then complete within the flush interval of this
  // iteration, so that its work shares the writes and the sends of the iteration.
  void expect(const Completion& operation) { expected_.push_back(&operation); }
  // Turns until stop() is called from a completion, timer or message of this loop.
  void run();
  void stop() { stopped_ = true; }
  bool stopped() const { return stopped_; }

 private:
  bool poll_and_run(bool wait);
  void run_polling();
  bool run_ready();
  void complete(Completion& completion);
  void poll_without_waiting(ReadyList& reaped);
  bool fire_timers();
  void fire_overdue_timers() { fire_timers(); }
  bool run_deferred();
  bool flush_is_due(uint64_t since_ns);
  void flush_early();
  void run_expected();
  bool run_phase(int phase);
  bool run_turn_ends();
  bool has_turn_ends() const;
  void shuffle(ReadyList& list);
  std::optional<uint64_t> wait_deadline(bool wait);
  void count_turn();

  Io& io_;
  TimerWheel timers_;
  WorkBudget budget_;
  DeferredWork overdue_timers_ = DeferredWork::bind<&Loop::fire_overdue_timers>(this);
  ReadyList ready_;
  ReadyList reaped_early_;  // They run after the tasks that the iteration posts, as if the next poll had found them.
  std::vector<const Completion*> expected_;  // They are only compared, because their owners may be gone.
  std::vector<Completion*> scratch_;  // for shuffle
  IntrusiveList<TurnEnd, TurnEndTag> ends_[kPhases];
  void* mail_owner_ = nullptr;
  Deliver deliver_ = nullptr;
  MayWait may_wait_ = nullptr;
  uint64_t now_ns_;
  uint64_t busy_poll_ns_ = 0;
  uint64_t flush_interval_ns_ = 0;
  LoopCounters counters_;
  StallMonitor monitor_;
  bool shuffle_;
  bool stopped_ = false;
  bool flushes_early_ = false;
};

}  // namespace pelton
