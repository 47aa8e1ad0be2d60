#include "reactor/core/loop.h"

#include <algorithm>
#include <utility>

#include "reactor/core/busy_poll.h"

namespace pelton {
namespace {

// Completions run in one turn; what is over waits for the next, so that mail and timers are never
// starved.
constexpr int kReadyBudget = 1024;
// Rounds of turn ends in one turn; what is over waits for the next.
constexpr int kEndRounds = 8;
constexpr uint64_t kDoNotWait = 0;  // a deadline in the past

}  // namespace

Loop::Loop(Io& io, bool shuffle)
    : io_(io), timers_(io.now_ns()), budget_(io, shuffle), now_ns_(io.now_ns()), shuffle_(shuffle) {}

void Loop::post(Completion& task) {
  task.mark_started();
  task.set_result(0);
  ready_.push_back(task);
}

void Loop::take_back(Completion& task) {
  if (task.pending()) task.take_back();
}

void Loop::at_turn_end(TurnEnd& end) {
  if (!end.is_linked()) ends_[end.phase()].push_back(end);
}

void Loop::set_mail(void* owner, Deliver deliver, MayWait may_wait) {
  mail_owner_ = owner;
  deliver_ = deliver;
  may_wait_ = may_wait;
}

bool Loop::run_turn(bool wait) {
  bool ran = poll_and_run(wait);
  count_turn();
  return ran;
}

bool Loop::poll_and_run(bool wait) {
  const std::optional<uint64_t> deadline_ns = wait_deadline(wait);
  io_.poll(ready_, deadline_ns);
  now_ns_ = io_.now_ns();
  monitor_.begin_iteration(now_ns_, deadline_ns);
  budget_.renew();
  bool ran = run_ready();
  run_expected();
  if (deliver_ != nullptr) ran |= deliver_(mail_owner_);
  ran |= fire_timers();
  ran |= run_turn_ends();
  ran |= run_deferred();
  ready_.splice(ready_.end(), reaped_early_);
  expected_.clear();
  return ran;
}

bool Loop::fire_timers() {
  WorkStep step(budget_);
  const bool fired = timers_.advance(now_ns_, &step, &monitor_) > 0;
  if (timers_.has_overdue()) budget_.defer(overdue_timers_);
  return fired;
}

// The poll submits the sends and journal writes of this iteration, so that they do not wait for the long work.
bool Loop::run_deferred() {
  if (!budget_.has_deferred()) return false;
  // A stopped loop would never run the completions that it reaps, and destructors wait for them.
  if (!stopped_) poll_without_waiting(reaped_early_);
  budget_.run_deferred(&monitor_);
  run_turn_ends();
  return true;
}

void Loop::count_turn() {
  uint64_t took = io_.now_ns() - now_ns_;
  ++counters_.turns;
  counters_.last_turn_ns = took;
  if (took > kStallNs) ++counters_.stalled_turns;
  counters_.longest_turn_ns = std::max(counters_.longest_turn_ns, took);
  monitor_.end_iteration(now_ns_, now_ns_ + took);
}

void Loop::run() {
  if (busy_poll_ns_ > 0) return run_polling();
  while (!stopped_) run_turn(true);
}

// A shard that polls does not announce a sleep, so other shards need no system call to reach it. Iterations that find
// nothing are not counted.
void Loop::run_polling() {
  BusyPoll polling(busy_poll_ns_);
  uint64_t idle_since = io_.now_ns();
  bool polled = false;
  while (!stopped_) {
    uint64_t previous = now_ns_;
    bool sleeps = std::max(now_ns_, idle_since) - idle_since >= polling.window_ns();
    bool ran = poll_and_run(sleeps);
    if (polled && !sleeps) {
      counters_.busy_poll_ns += now_ns_ - previous;
      monitor_.add_busy_time(now_ns_ - previous);
    }
    polled = !ran && !sleeps;
    if (!ran) {
      monitor_.sample_if_due(now_ns_);
      continue;
    }
    polling.note_pause(now_ns_ - idle_since);
    count_turn();
    idle_since = io_.now_ns();
  }
}

bool Loop::has_turn_ends() const {
  return std::any_of(std::begin(ends_), std::end(ends_), [](const auto& list) { return !list.empty(); });
}

std::optional<uint64_t> Loop::wait_deadline(bool wait) {
  if (!wait || stopped_ || !ready_.empty() || has_turn_ends() || budget_.has_deferred()) return kDoNotWait;
  // Last, since a "yes" announces to the other shards that this one sleeps.
  if (may_wait_ != nullptr && !may_wait_(mail_owner_)) return kDoNotWait;
  return timers_.next_ns();
}

void Loop::complete(Completion& completion) {
  completion.pending_ = false;
  monitor_.run(completion.run_, completion.owner_, completion.result_);
}

void Loop::poll_without_waiting(ReadyList& reaped) {
  const auto poll = [](Io& io, ReadyList& list) -> WorkName {
    io.poll(list, kDoNotWait);
    return "Io::poll";
  };
  monitor_.run(+poll, io_, reaped);
}

bool Loop::run_ready() {
  ReadyList turn;
  turn.swap(ready_);
  if (shuffle_) shuffle(turn);
  int ran = 0;
  uint64_t flushed_ns = now_ns_;
  while (ran < kReadyBudget && !turn.empty()) {
    ++ran;
    Completion& completion = turn.front();
    turn.pop_front();
    complete(completion);
    if (turn.empty() || !flush_is_due(flushed_ns)) continue;
    if (queue_time_is_over(now_ns_)) break;
    flush_early();
    flushed_ns = io_.now_ns();
  }
  ready_.splice(ready_.begin(), turn);
  return ran > 0;
}

bool Loop::queue_time_is_over(uint64_t since_ns) {
  return shuffle_ ? io_.random() % 8 == 0 : io_.now_ns() - since_ns >= kQueueTimeNs;
}

bool Loop::flush_is_due(uint64_t since_ns) {
  if (flush_interval_ns_ == 0) return false;
  return shuffle_ ? io_.random() % 8 == 0 : io_.now_ns() - since_ns >= flush_interval_ns_;
}

// The poll submits batched sends and journal writes. What it reaps runs in the next iteration.
void Loop::flush_early() {
  flushes_early_ = true;
  for (int phase : {kPhaseWrite, kPhaseAnswer, kPhaseSend}) run_phase(phase);
  flushes_early_ = false;
  poll_without_waiting(reaped_early_);
}

// Other completions that the polls reap wait for the next iteration.
void Loop::run_expected() {
  while (!expected_.empty() && io_.now_ns() - now_ns_ < flush_interval_ns_) {
    ReadyList reaped;
    ReadyList arrived;
    poll_without_waiting(reaped);
    while (!reaped.empty()) {
      Completion& completion = reaped.front();
      reaped.pop_front();
      const bool expected = std::ranges::find(expected_, &completion) != expected_.end();
      (expected ? arrived : reaped_early_).push_back(completion);
    }
    expected_.clear();
    while (!arrived.empty()) {
      Completion& completion = arrived.front();
      arrived.pop_front();
      complete(completion);
    }
  }
}

void Loop::shuffle(ReadyList& list) {
  scratch_.clear();
  while (!list.empty()) {
    scratch_.push_back(&list.front());
    list.pop_front();
  }
  for (size_t left = scratch_.size(); left > 0; --left) {
    std::swap(scratch_[io_.random() % left], scratch_[left - 1]);
    list.push_back(*scratch_[left - 1]);
  }
}

bool Loop::run_phase(int phase) {
  if (ends_[phase].empty()) return false;
  IntrusiveList<TurnEnd, TurnEndTag> now;
  now.swap(ends_[phase]);
  while (!now.empty()) {
    TurnEnd& end = now.front();
    now.pop_front();
    monitor_.run(end.run_, end.owner_);
  }
  return true;
}

bool Loop::run_turn_ends() {
  bool ran = false;
  for (int round = 0; round < kEndRounds && has_turn_ends(); ++round)
    for (int phase = 0; phase < kPhases; ++phase) ran |= run_phase(phase);
  return ran;
}

}  // namespace pelton
