// ThreadClocks reads the kernel's accounting for one thread. Only that thread may call read().
#pragma once

#include <cstdint>
#include <ctime>

#include "reactor/core/stall_monitor.h"

namespace pelton {

// Returns CLOCK_MONOTONIC as of the kernel's last tick. The vDSO does that without reading a hardware counter.
inline uint64_t coarse_monotonic_ns() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
  return (static_cast<uint64_t>(now.tv_sec) * 1'000'000'000) + static_cast<uint64_t>(now.tv_nsec);
}

class ThreadClocks {
 public:
  ThreadClocks() = default;
  ThreadClocks(const ThreadClocks&) = delete;
  ThreadClocks& operator=(const ThreadClocks&) = delete;
  ~ThreadClocks();

  // The first call opens /proc/thread-self/schedstat. Each call makes two further system calls.
  ThreadTimes read();

 private:
  bool opened_ = false;
  int schedstat_ = -1;
};

}  // namespace pelton
