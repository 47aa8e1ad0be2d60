// Measures how busy the tool's own threads are, to detect a result that the client has limited.
#pragma once

#include <ctime>
#include <map>
#include <string>

#include "tools/cli/perf/load.h"

namespace pelton::cli::perf {

// The measurement starts with the construction.
class CpuMeter {
 public:
  // Returns the largest share of the time in which one living thread ran or waited for a CPU.
  [[nodiscard]] double busiest_thread() const;
  // Returns the average number of cores that the process has used.
  [[nodiscard]] double cores() const;

 private:
  static std::map<std::string, Duration> runnable_times();

  Time start_ = PerfClock::now();
  std::clock_t start_cpu_ = std::clock();
  std::map<std::string, Duration> start_times_ = runnable_times();
};

}  // namespace pelton::cli::perf
