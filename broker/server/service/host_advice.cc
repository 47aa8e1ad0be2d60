#include "broker/server/service/host_advice.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/core/cores.h"

namespace pelton::broker {
namespace {

// Returns 0 or an empty string if the host lacks the file, as virtual machines and containers often do.
template <typename Value>
Value read_host_value(const std::string& path) {
  Value value{};
  std::ifstream(path) >> value;
  return value;
}

std::vector<std::string> allowed_core_directories() {
  std::vector<std::string> directories;
  for (int core : allowed_cores()) directories.push_back(fmt::format("/sys/devices/system/cpu/cpu{}", core));
  return directories;
}

void advise_on_governor(const std::vector<std::string>& cores, const CheckReport& report) {
  for (const std::string& core : cores) {
    auto governor = read_host_value<std::string>(core + "/cpufreq/scaling_governor");
    if (governor.empty() || governor == "performance") continue;
    report.advise("CPU frequency", fmt::format("the governor {} can slow down lightly loaded cores; for low latency, "
                                               "run cpupower frequency-set -g performance",
                                               governor));
    return;
  }
}

void advise_on_idle_states(const std::vector<std::string>& cores, const CheckReport& report) {
  constexpr int kMaxStates = 10;  // This is the kernel's CPUIDLE_STATE_MAX.
  constexpr int kSlowWakeUpUs = 50;
  int slowest_us = 0;
  for (const std::string& core : cores) {
    for (int index = 0; index < kMaxStates; ++index) {
      std::string state = fmt::format("{}/cpuidle/state{}", core, index);
      if (read_host_value<int>(state + "/disable") == 0)
        slowest_us = std::max(slowest_us, read_host_value<int>(state + "/latency"));
    }
  }
  if (slowest_us < kSlowWakeUpUs) return;
  report.advise("CPU idle states", fmt::format("an idle core can take {} microseconds to wake up; for low latency, "
                                               "run cpupower idle-set -D {}",
                                               slowest_us, kSlowWakeUpUs));
}

void advise_on_swap(const CheckReport& report) {
  std::ifstream swaps("/proc/swaps");
  std::string heading;
  std::string device;
  std::getline(swaps, heading);
  swaps >> device;
  auto swappiness = read_host_value<int>("/proc/sys/vm/swappiness");
  if (device.empty() || swappiness <= 1) return;
  report.advise("swap", fmt::format("with vm.swappiness={}, the page cache can push the broker's memory out to {}; "
                                    "run sysctl vm.swappiness=1",
                                    swappiness, device));
}

}  // namespace

void advise_on_host(const CheckReport& report) {
  std::vector<std::string> cores = allowed_core_directories();
  advise_on_governor(cores, report);
  advise_on_idle_states(cores, report);
  advise_on_swap(report);
}

void advise_on_disk(std::string_view subject, const std::filesystem::path& path, const CheckReport& report) {
  struct stat status{};
  if (stat(path.c_str(), &status) != 0) return;
  std::string device = fmt::format("/sys/dev/block/{}:{}", major(status.st_dev), minor(status.st_dev));
  // A partition uses the queue of its disk.
  if (read_host_value<int>(device + "/partition") != 0) device += "/..";
  if (read_host_value<int>(device + "/queue/rotational") == 0) return;
  report.advise(subject,
                "the kernel reports a rotating disk, on which a sync takes milliseconds; for low latency, use an SSD "
                "(a virtual disk may already be one)");
}

}  // namespace pelton::broker
