// Exponential backoff without jitter. A delay is an integer in any unit or a std::chrono duration, and is not negative.
#pragma once

#include <algorithm>
#include <cstdint>
#include <type_traits>

namespace pelton {

// Returns twice the `previous` delay, which is 0 before the first retry. The result is at least `first` and at most
// `max`. If those limits conflict, `max` applies.
template <class Delay>
constexpr Delay next_backoff(Delay previous, std::type_identity_t<Delay> first, std::type_identity_t<Delay> max) {
  if (previous > max / 2) return max;
  return std::min(std::max(2 * previous, first), max);
}

// Returns the delay that next_backoff() reaches after `retries` earlier retries, for callers that count them.
template <class Delay>
constexpr Delay backoff_after(int64_t retries, Delay first, std::type_identity_t<Delay> max) {
  Delay delay = std::min(first, max);
  for (; retries > 0 && delay > Delay{0} && delay < max; --retries) delay = next_backoff(delay, first, max);
  return delay;
}

}  // namespace pelton
