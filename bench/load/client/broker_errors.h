// Names the error codes of a broker for the user of a load program, and waits for transient ones to clear.
#pragma once

#include <fmt/core.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

#include "bench/load/client/sockets.h"
#include "proto/messages/error_code.h"

namespace pelton::bench {

inline std::string describe_error(std::string_view operation, int16_t code) {
  const auto error = static_cast<proto::ErrorCode>(code);
  std::string text = fmt::format("{}: {} (error {})", operation, proto::name(error), code);
  if (error == proto::ErrorCode::kNotLeaderOrFollower || error == proto::ErrorCode::kNotCoordinator) {
    text += ". This program sends all requests to one broker; use pelton-cli perf for a cluster";
  }
  return text;
}

inline void require_no_error(std::string_view operation, int16_t code) {
  if (code != 0) require(false, describe_error(operation, code));
}

// Repeats `attempt` until it returns the error code 0 or the time is up, and returns the last code. An error that
// lasts for 2 s is printed, so that the wait does not look like a hang.
template <class Attempt>
[[nodiscard]] int16_t await_no_error(std::string_view operation, int64_t limit_s, const Attempt& attempt) {
  constexpr int64_t kSilentS = 2;
  constexpr useconds_t kRetryPauseUs = 5000;
  const int64_t started = monotonic_ns();
  for (bool printed = false;; ::usleep(kRetryPauseUs)) {
    const int16_t code = attempt();
    const int64_t waited_s = (monotonic_ns() - started) / 1'000'000'000;
    if (code == 0 || waited_s >= limit_s) return code;
    if (printed || waited_s < kSilentS) continue;
    fmt::print(stderr, "Retrying for up to {} s: {}\n", limit_s, describe_error(operation, code));
    printed = true;
  }
}

}  // namespace pelton::bench
