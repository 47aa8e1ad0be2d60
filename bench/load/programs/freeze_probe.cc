// Measures the time in which the machine did not run at all, as when the host of a virtual machine takes its CPUs away.
// A real-time thread wakes every millisecond. Other threads cannot delay it, so a long delay is a freeze.
//
// usage: freeze_probe
// For each line on standard input, it prints the frozen seconds since its start. It exits at the end of that input, or
// at once if it may not use real-time scheduling.
#include <fmt/core.h>
#include <pthread.h>
#include <sched.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <iostream>
#include <stop_token>
#include <string>
#include <thread>

namespace pelton::bench {
namespace {

using Clock = std::chrono::steady_clock;
constexpr std::chrono::milliseconds kPeriod{1};
constexpr std::chrono::milliseconds kMaxUsualDelay{2};

void watch(const std::stop_token& stop, std::atomic<double>& frozen_s) {
  for (Clock::time_point woke = Clock::now(); !stop.stop_requested();) {
    const Clock::time_point due = woke + kPeriod;
    std::this_thread::sleep_until(due);
    woke = Clock::now();
    if (woke - due > kMaxUsualDelay) frozen_s += std::chrono::duration<double>(woke - due).count();
  }
}

int run() {
  // The watching thread inherits this priority, which is above that of modelled_disk.
  const sched_param priority{.sched_priority = sched_get_priority_max(SCHED_FIFO)};
  if (pthread_setschedparam(pthread_self(), SCHED_FIFO, &priority) != 0) return 0;
  std::atomic<double> frozen_s = 0;
  const std::jthread watcher([&](const std::stop_token& stop) { watch(stop, frozen_s); });
  for (std::string line; std::getline(std::cin, line);) {
    fmt::print("{:.6f}\n", frozen_s.load());
    if (std::fflush(stdout) != 0) return 1;
  }
  return 0;
}

}  // namespace
}  // namespace pelton::bench

int main() { return pelton::bench::run(); }
