// Reads the CPU quota, the memory limit and the I/O limits that cgroups (v1, v2 or both) impose on this process.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "reactor/linux/io_limits.h"

namespace pelton {

// Each value is the lowest of the process's cgroup and its visible ancestors. An empty value means no limit.
struct CgroupLimits {
  std::optional<double> cpu_quota;  // The unit is one core.
  std::optional<uint64_t> memory_bytes;
  std::string memory_stat_path;  // This is the memory.stat file of the cgroup that sets memory_bytes.
};

// `root` is prepended to every path, for tests. A missing or malformed file counts as no limit. The cpuset is not
// read, because the kernel applies it to the affinity mask (see allowed_cores()).
CgroupLimits read_cgroup_limits(const std::string& root = "");

// Returns the time for which the CPU quotas of the process's cgroup and its visible ancestors have stopped threads.
uint64_t read_cgroup_throttled_ns(const std::string& root = "");

// Returns the limits of io.max and blkio.throttle.* for the disk that holds the file system with this st_dev. Each is
// the lowest one that applies. The process's cgroups and the disk are looked up only once, by this call.
std::unique_ptr<IoLimitSource> open_cgroup_io_limits(uint64_t device, const std::string& root = "");

}  // namespace pelton
