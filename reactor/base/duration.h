// Milliseconds of settings as nanoseconds of timers.
#pragma once

#include <algorithm>
#include <cstdint>

namespace pelton {

// "Never" is 2^63-1 ms in many settings: more than 34 years are taken as that, and a time from now does not overflow.
// Below 0: none.
constexpr uint64_t ns_of_ms(int64_t ms) {
  return static_cast<uint64_t>(std::clamp<int64_t>(ms, 0, int64_t{1} << 40)) * 1'000'000;
}

// Returns 0 if `to_ns` is the earlier time, as it can be if the two were read on different threads or clocks.
constexpr uint64_t time_between(uint64_t from_ns, uint64_t to_ns) { return to_ns > from_ns ? to_ns - from_ns : 0; }

}  // namespace pelton
