// The rule by which the broker and pelton-cli judge a controller from a DescribeQuorum response.
#pragma once

#include <cstdint>

namespace pelton::broker {

// A controller fetches twice per second, so it is down if it has not fetched for this long.
inline constexpr int64_t kSilentVoterMs = 10'000;

// Both times are on the leader's clock, or -1. The newest fetch time is the leader's own, which is the present.
constexpr bool voter_is_silent(int64_t last_fetch_ms, int64_t newest_fetch_ms) {
  return last_fetch_ms < newest_fetch_ms - kSilentVoterMs;
}

}  // namespace pelton::broker
