#include "tools/cli/perf/perf_clock.h"

#include <fstream>
#include <string>
#include <thread>

namespace pelton::cli {

// The thread can be preempted between the two clocks, so the quickest of several attempts is used.
PerfClock::Reading PerfClock::read_both() {
  Reading best{};
  int64_t shortest = INT64_MAX;
  for (int attempt = 0; attempt < 8; ++attempt) {
    int64_t before = ticks();
    time_point time = std::chrono::steady_clock::now();
    int64_t elapsed = ticks() - before;
    if (elapsed >= shortest) continue;
    shortest = elapsed;
    best = {time, before + elapsed / 2};
  }
  return best;
}

void PerfClock::calibrate() {
  // The kernel selects the counter only if its rate is constant and it is synchronized between the processors.
  std::string source;
  std::ifstream("/sys/devices/system/clocksource/clocksource0/current_clocksource") >> source;
  if (source != "tsc") return;
  Reading first = read_both();
  std::this_thread::sleep_for(std::chrono::milliseconds(20));
  origin_ = read_both();
  if (origin_.ticks <= first.ticks) return;
  ns_per_tick_ = static_cast<double>(duration(origin_.time - first.time).count()) /
                 static_cast<double>(origin_.ticks - first.ticks);
}

}  // namespace pelton::cli
