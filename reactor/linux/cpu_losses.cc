#include "reactor/linux/cpu_losses.h"

#include <unistd.h>

#include <fstream>

#include "reactor/linux/cgroup.h"

namespace pelton {
namespace {

// The first line of /proc/stat has "cpu", and then the times of all cores in clock ticks. See proc_stat(5).
uint64_t read_steal_ns(const std::string& root) {
  constexpr int kStealField = 8;
  std::ifstream file(root + "/proc/stat");
  std::string name;
  file >> name;
  uint64_t ticks = 0;
  for (int field = 0; field < kStealField; ++field) file >> ticks;
  return file ? ticks * (1'000'000'000 / static_cast<uint64_t>(::sysconf(_SC_CLK_TCK))) : 0;
}

}  // namespace

CpuLosses read_cpu_losses(const std::string& root) { return {read_steal_ns(root), read_cgroup_throttled_ns(root)}; }

}  // namespace pelton
