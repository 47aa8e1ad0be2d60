// WaitBudget: how long one call may block in total. The time starts when the call first has to wait.
//
// Only producers with a sender thread ever wait, so this uses the real clock and not that of the Io.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "reactor/base/duration.h"

namespace pelton::client::detail::produce {

// Limits a caller's timeout to a range in which deadlines cannot overflow.
inline std::chrono::milliseconds bounded(std::chrono::milliseconds timeout) {
  return std::clamp<std::chrono::milliseconds>(timeout, {}, std::chrono::hours(24 * 365 * 10));
}

class WaitBudget {
 public:
  using Clock = std::chrono::steady_clock;

  // This budget allows no waiting.
  WaitBudget() = default;
  explicit WaitBudget(std::chrono::milliseconds limit) : limit_(limit), may_wait_(true) {}

  [[nodiscard]] bool may_wait() const { return may_wait_; }
  Clock::time_point deadline() {
    if (!deadline_) deadline_ = Clock::now() + bounded(limit_);
    return *deadline_;
  }

 private:
  std::chrono::milliseconds limit_{};
  std::optional<Clock::time_point> deadline_;
  bool may_wait_ = false;
};

}  // namespace pelton::client::detail::produce
