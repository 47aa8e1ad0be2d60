#include "tools/cli/perf/cpu_meter.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

namespace pelton::cli::perf {

std::map<std::string, Duration> CpuMeter::runnable_times() {
  std::map<std::string, Duration> times;
  std::error_code error;
  for (std::filesystem::directory_iterator task("/proc/self/task", error), end; task != end; task.increment(error)) {
    int64_t running_ns = 0;
    int64_t waiting_ns = 0;
    std::ifstream(task->path() / "schedstat") >> running_ns >> waiting_ns;
    times[task->path().string()] = Duration(running_ns + waiting_ns);
  }
  return times;
}

double CpuMeter::busiest_thread() const {
  Duration longest{};
  for (const auto& [thread, time] : runnable_times()) {
    longest = std::max(longest, start_times_.contains(thread) ? time - start_times_.at(thread) : time);
  }
  return to_seconds(longest) / to_seconds(PerfClock::now() - start_);
}

double CpuMeter::cores() const {
  return static_cast<double>(std::clock() - start_cpu_) / CLOCKS_PER_SEC / to_seconds(PerfClock::now() - start_);
}

}  // namespace pelton::cli::perf
