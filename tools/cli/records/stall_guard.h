// StallGuard applies a command's timeout to the blocking calls of a consumer, which have longer limits of their own.
// Its thread ends a call that has stalled by closing the consumer.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>

#include "pelton/consumer.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli {

class StallGuard {
 public:
  // A short timeout for records must leave a healthy broker the time to accept a connection and to respond.
  static constexpr std::chrono::milliseconds kMinLimit{3000};

  // The consumer must outlive the guard. Without a timeout, the guard does nothing.
  StallGuard(client::Consumer& consumer, std::optional<int64_t> timeout_ms) {
    if (!timeout_ms) return;
    limit_ = std::max(std::chrono::milliseconds(*timeout_ms), kMinLimit);
    thread_ = std::jthread([this, &consumer, limit = *limit_](const std::stop_token& stop) {
      if (await_stall(stop, limit)) (void)consumer.close_within({});
    });
  }

  [[nodiscard]] std::optional<std::chrono::milliseconds> limit() const { return limit_; }

  // Returns the result of `call`, which is an Expected. `subject` names what it waits for. Calls must not overlap.
  template <class Call>
  auto run(std::string_view subject, const Call& call) -> decltype(call()) {
    std::unique_lock lock(mutex_);
    waiting_ = true;
    waited_ = {};
    lock.unlock();
    auto result = call();
    lock.lock();
    waiting_ = false;
    if (result || !stalled_) return result;
    return client::Error(client::ErrorCode::kTimedOut, "timed out while waiting for " + std::string(subject));
  }

 private:
  // It counts slices instead of reading the clock, so that a suspended process does not appear stalled.
  bool await_stall(const std::stop_token& stop, std::chrono::milliseconds limit) {
    std::condition_variable_any stopped;
    std::unique_lock lock(mutex_);
    while (!stalled_ && !stopped.wait_for(lock, stop, kWaitSlice, [&] { return stop.stop_requested(); })) {
      waited_ += kWaitSlice;
      stalled_ = waiting_ && waited_ > limit;
    }
    return stalled_;
  }

  std::optional<std::chrono::milliseconds> limit_;
  std::mutex mutex_;  // It guards the next three members.
  bool waiting_ = false;
  bool stalled_ = false;
  std::chrono::milliseconds waited_{};
  std::jthread thread_;
};

}  // namespace pelton::cli
