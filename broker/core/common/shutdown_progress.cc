#include "broker/core/common/shutdown_progress.h"

#include <pthread.h>

#include <thread>

#include "reactor/base/check.h"

namespace pelton::broker {
namespace {

// An endless loop also uses CPU time, so one BlockingWork counts as progress for at most this long.
constexpr auto kMaxBlockingWork = std::chrono::hours(1);
constexpr int kChecksPerPatience = 30;

}  // namespace

ShutdownProgress::BlockingWork::BlockingWork(ShutdownProgress& progress) : progress_(progress) {
  Worker worker{.cpu_clock = {}, .started = std::chrono::steady_clock::now()};
  const int error = pthread_getcpuclockid(pthread_self(), &worker.cpu_clock);
  CHECK(error == 0, "a running thread has a CPU clock");
  const std::scoped_lock lock(progress_.mutex_);
  entry_ = progress_.workers_.insert(progress_.workers_.end(), worker);
}

ShutdownProgress::BlockingWork::~BlockingWork() {
  const std::scoped_lock lock(progress_.mutex_);
  progress_.workers_.erase(entry_);
  progress_.note_step();
}

ShutdownProgress& ShutdownProgress::of_process() {
  static ShutdownProgress progress;
  return progress;
}

uint64_t ShutdownProgress::reading() {
  const std::scoped_lock lock(mutex_);
  uint64_t sum = steps_.load(std::memory_order_relaxed);
  for (const Worker& worker : workers_) {
    if (std::chrono::steady_clock::now() - worker.started > kMaxBlockingWork) continue;
    timespec used{};
    if (clock_gettime(worker.cpu_clock, &used) == 0)
      sum += static_cast<uint64_t>(used.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(used.tv_nsec);
  }
  return sum;
}

void ShutdownProgress::wait_until_stuck(std::chrono::milliseconds patience, const std::function<void()>& on_progress) {
  uint64_t last = reading();
  for (int idle_checks = 0; idle_checks < kChecksPerPatience;) {
    if (idle_checks == 0) on_progress();
    std::this_thread::sleep_for(std::chrono::microseconds(patience) / kChecksPerPatience);
    const uint64_t current = reading();
    idle_checks = current == last ? idle_checks + 1 : 0;
    last = current;
  }
}

}  // namespace pelton::broker
