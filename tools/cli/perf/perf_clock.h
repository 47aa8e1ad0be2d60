// A monotonic clock for the perf commands. Each record needs two readings, and clock_gettime(2) would be a large part
// of the CPU time that is being measured. This clock reads the x86 time stamp counter where the kernel does the same.
#pragma once

#include <chrono>
#include <cstdint>

namespace pelton::cli {

class PerfClock {
 public:
  using duration = std::chrono::nanoseconds;
  using time_point = std::chrono::steady_clock::time_point;

  // Measures the counter's rate, which takes 20 ms. Call it before other threads use the clock.
  static void calibrate();

  static time_point now() {
    if (ns_per_tick_ == 0) return std::chrono::steady_clock::now();
    return origin_.time + duration(static_cast<int64_t>(static_cast<double>(ticks() - origin_.ticks) * ns_per_tick_));
  }

 private:
  struct Reading {
    time_point time;
    int64_t ticks;
  };

  static int64_t ticks() {
#ifdef __x86_64__
    return static_cast<int64_t>(__builtin_ia32_rdtsc());
#else
    return 0;
#endif
  }
  static Reading read_both();

  static inline Reading origin_{};
  static inline double ns_per_tick_ = 0;  // It is 0 if the counter is not used.
};

}  // namespace pelton::cli
