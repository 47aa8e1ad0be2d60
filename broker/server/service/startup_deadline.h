// StartupDeadline enforces server.max.startup.time.ms. Startup blocks the main thread in recovery and in name
// lookups, so a thread of its own watches the time.
//
// Owner: the main thread, which destroys the object when startup is complete.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <limits>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>

#include "reactor/base/duration.h"

namespace pelton::broker {

class StartupDeadline {
 public:
  // Calls `on_expiry` on another thread if the object still exists after `limit_ms`.
  StartupDeadline(int64_t limit_ms, std::function<void()> on_expiry) {
    if (limit_ms == std::numeric_limits<int64_t>::max()) return;
    auto deadline = std::chrono::steady_clock::now() + std::chrono::nanoseconds(ns_of_ms(limit_ms));
    thread_ = std::jthread([deadline, expire = std::move(on_expiry)](const std::stop_token& stop) {
      std::mutex mutex;
      std::unique_lock lock(mutex);
      std::condition_variable_any().wait_until(lock, stop, deadline, [] { return false; });
      if (std::chrono::steady_clock::now() >= deadline) expire();
    });
  }

 private:
  std::jthread thread_;
};

}  // namespace pelton::broker
