// Reads the CPU time that a hypervisor or a cgroup's quota has withheld from this process.
#pragma once

#include <cstdint>
#include <string>

namespace pelton {

// Both are sums over all cores, and stay 0 if the kernel does not report them.
struct CpuLosses {
  uint64_t steal_ns = 0;  // It covers the whole machine, and rises in steps of 10 ms.
  uint64_t throttled_ns = 0;
};

// It reads several files, so it must not run on a shard. `root` is prepended to every path, for tests.
CpuLosses read_cpu_losses(const std::string& root = "");

}  // namespace pelton
