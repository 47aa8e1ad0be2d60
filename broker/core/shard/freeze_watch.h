// FreezeWatch is a thread that notices freezes of the whole process, and writes the StallLog.
//
// A shard cannot tell a freeze from a slow disk: it sleeps through both, or loses the time inside a write. This thread
// only sleeps for short periods, so it is late only if the machine does not run it. It does that for one to two seconds
// after the last call of keep_watching(), and has no periodic wake-up otherwise.
//
// One instance serves all shards, and any thread may call it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <thread>

#include "broker/core/shard/stall_log.h"
#include "reactor/core/stall_monitor.h"
#include "reactor/linux/cpu_losses.h"

namespace pelton::broker {

class FreezeWatch {
 public:
  FreezeWatch() : thread_([this] { run(); }) {}
  FreezeWatch(const FreezeWatch&) = delete;
  FreezeWatch& operator=(const FreezeWatch&) = delete;
  // It logs the interval that has begun.
  ~FreezeWatch();

  // The thread will sleep for `period_ns` at a time. It notices the freezes that last more than two periods.
  // The call also shows that a shard has run at `now_ns`, which ends a freeze even if the thread still has no core.
  void keep_watching(uint64_t period_ns, uint64_t now_ns);
  // Returns the last freeze. It ends at `now_ns` if the thread has not run again yet.
  [[nodiscard]] TimeSpan last_freeze(uint64_t now_ns) const;
  void add_stall(ShardId shard, const StalledIteration& iteration);

 private:
  using Lock = std::unique_lock<std::mutex>;

  [[nodiscard]] TimeSpan delay_since(uint64_t due_ns, uint64_t now_ns) const;
  void run();
  void sleep_until(Lock& lock, uint64_t due_ns);
  void renew(Lock& lock, uint64_t now_ns);
  void write_log(Lock& lock);
  void read_baseline(Lock& lock);

  // Shards read these in every request, and rarely write them.
  alignas(64) std::atomic<uint64_t> wanted_period_ns_{0};  // The thread resets it every second.
  std::atomic<uint64_t> due_ns_{0};                        // It is 0 while the thread does not sleep for a period.
  std::atomic<uint64_t> shard_ran_ns_{0};                  // A shard first ran at this time while the thread was late.
  std::atomic<uint64_t> period_ns_{0};
  std::atomic<uint64_t> frozen_from_ns_{0};
  std::atomic<uint64_t> frozen_to_ns_{0};

  std::mutex mutex_;
  std::condition_variable wake_;
  bool stopping_ = false;
  StallLog log_;

  // Only the thread uses these.
  uint64_t renew_ns_ = 0;
  std::optional<CpuLosses> baseline_;  // It was read up to a second before the log's interval, or at its start.
  std::thread thread_;
};

}  // namespace pelton::broker
