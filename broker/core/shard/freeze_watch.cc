#include "broker/core/shard/freeze_watch.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// It is CLOCK_MONOTONIC, like the clock of the shards.
using Clock = std::chrono::steady_clock;

constexpr uint64_t kRenewalNs = ns_of_ms(1000);
// An ordinary wake-up of the thread takes less.
constexpr uint64_t kWakeUpNs = 500'000;

uint64_t clock_ns() { return static_cast<uint64_t>(std::chrono::nanoseconds(Clock::now().time_since_epoch()).count()); }

Clock::time_point time_of(uint64_t ns) { return Clock::time_point(std::chrono::nanoseconds(ns)); }

bool is_freeze(TimeSpan delay, uint64_t period_ns) {
  return delay.length_ns() > std::max(period_ns, StallMonitor::kMinFreezeNs);
}

}  // namespace

FreezeWatch::~FreezeWatch() {
  {
    const std::scoped_lock lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void FreezeWatch::keep_watching(uint64_t period_ns, uint64_t now_ns) {
  if (const uint64_t due_ns = due_ns_; due_ns != 0 && now_ns > due_ns + kWakeUpNs && shard_ran_ns_ < due_ns) {
    shard_ran_ns_ = now_ns;
  }
  if (wanted_period_ns_ == period_ns) return;
  wanted_period_ns_ = period_ns;
  // A thread that is watching finds the request by itself.
  if (period_ns_ == period_ns) return;
  const std::scoped_lock lock(mutex_);
  wake_.notify_one();
}

TimeSpan FreezeWatch::delay_since(uint64_t due_ns, uint64_t now_ns) const {
  const uint64_t ran_ns = shard_ran_ns_;
  return {due_ns, ran_ns > due_ns ? std::min(ran_ns, now_ns) : now_ns};
}

// A freeze that is recorded between the last two loads has its start after the old end, so the result is empty.
TimeSpan FreezeWatch::last_freeze(uint64_t now_ns) const {
  if (const TimeSpan delay = delay_since(due_ns_, now_ns); delay.from_ns != 0 && is_freeze(delay, period_ns_))
    return delay;
  const uint64_t to_ns = frozen_to_ns_;
  return {frozen_from_ns_, to_ns};
}

void FreezeWatch::add_stall(ShardId shard, const StalledIteration& iteration) {
  const std::scoped_lock lock(mutex_);
  if (!log_.due_ns()) wake_.notify_one();
  log_.add_stall(shard, iteration);
}

void FreezeWatch::run() {
  ::pthread_setname_np(::pthread_self(), "freeze-watch");
  Lock lock(mutex_);
  while (!stopping_) {
    const uint64_t now_ns = clock_ns();
    const uint64_t wanted_ns = wanted_period_ns_;
    const std::optional<uint64_t> log_due_ns = log_.due_ns();
    if ((wanted_ns != 0 && wanted_ns != period_ns_) || (period_ns_ != 0 && now_ns >= renew_ns_)) {
      renew(lock, now_ns);
    } else if (log_due_ns && !baseline_) {
      read_baseline(lock);
    } else if (log_due_ns && now_ns >= *log_due_ns) {
      write_log(lock);
    } else if (period_ns_ != 0) {
      sleep_until(lock, std::min(now_ns + period_ns_, renew_ns_));
    } else if (log_due_ns) {
      wake_.wait_until(lock, time_of(*log_due_ns));
    } else {
      baseline_.reset();
      wake_.wait(lock);
    }
  }
  if (log_.due_ns()) write_log(lock);
}

void FreezeWatch::sleep_until(Lock& lock, uint64_t due_ns) {
  due_ns_ = due_ns;
  wake_.wait_until(lock, time_of(due_ns));
  if (const TimeSpan delay = delay_since(due_ns, clock_ns()); is_freeze(delay, period_ns_)) {
    frozen_from_ns_ = delay.from_ns;
    frozen_to_ns_ = delay.to_ns;
    log_.add_freeze(delay);
  }
  due_ns_ = 0;
}

void FreezeWatch::renew(Lock& lock, uint64_t now_ns) {
  period_ns_ = wanted_period_ns_.exchange(0);
  renew_ns_ = now_ns + kRenewalNs;
  if (period_ns_ != 0 && !log_.due_ns()) read_baseline(lock);
}

void FreezeWatch::write_log(Lock& lock) {
  const StallLog ended = std::exchange(log_, {});
  lock.unlock();
  const CpuLosses now = read_cpu_losses();
  const CpuLosses before = baseline_.value_or(now);
  ended.write(clock_ns(),
              {time_between(before.steal_ns, now.steal_ns), time_between(before.throttled_ns, now.throttled_ns)});
  baseline_ = now;
  lock.lock();
}

void FreezeWatch::read_baseline(Lock& lock) {
  lock.unlock();
  baseline_ = read_cpu_losses();
  lock.lock();
}

}  // namespace pelton::broker
