#include "client/consumer/progress.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>

namespace pelton::client::detail {

Progress::~Progress() {
  if (has_descriptor()) ::close(descriptor_);
}

void Progress::notify_all() {
  waiters_.notify_all();
  if (has_descriptor()) set_readable_after(0);
}

int Progress::open_descriptor() {
  std::lock_guard lock(mutex_);
  if (!has_descriptor()) descriptor_ = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
  return descriptor_;
}

void Progress::set_readable_after(uint64_t delay_ns) {
  constexpr uint64_t kSecond = 1'000'000'000;
  std::lock_guard lock(mutex_);
  if (readable_ && delay_ns == 0) return;
  readable_ = delay_ns == 0;
  // A time of 0 would disarm the timer.
  delay_ns = std::max<uint64_t>(delay_ns, 1);
  itimerspec timer{};
  timer.it_value = {static_cast<time_t>(delay_ns / kSecond), static_cast<long>(delay_ns % kSecond)};
  timerfd_settime(descriptor_, 0, &timer, nullptr);
}

}  // namespace pelton::client::detail
