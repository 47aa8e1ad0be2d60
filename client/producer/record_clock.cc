#include "client/producer/record_clock.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <string>

namespace pelton::client::detail::produce {
namespace {

// Linux keeps the TSC as its clock source only if it runs at a constant rate, never stops and agrees between cores.
bool kernel_trusts_tsc() {
  std::string source;
  std::ifstream("/sys/devices/system/clocksource/clocksource0/current_clocksource") >> source;
  return source == "tsc";
}

}  // namespace

RecordClock::RecordClock(Io* io) : io_(io), uses_tsc_(io == nullptr && read_tsc() != 0 && kernel_trusts_tsc()) {}

RecordClock::Reading RecordClock::Reading::of(uint64_t ticks, int64_t wall_ns) {
  constexpr int64_t kMillisecondNs = 1'000'000;
  // A lower bound of 500 MHz for the counter replaces a calibration. With a faster counter, readings expire early.
  constexpr int64_t kMaxTickNs = 2;
  // The processor may read the counter ahead of earlier instructions.
  constexpr int64_t kMarginNs = 2'000;
  const int64_t left_ns = std::max<int64_t>(kMillisecondNs - wall_ns % kMillisecondNs - kMarginNs, 0);
  return {ticks, static_cast<uint64_t>(left_ns / kMaxTickNs), wall_ns / kMillisecondNs};
}

int64_t RecordClock::read_ms() const {
  if (io_ != nullptr) return io_->wall_ms();
  const uint64_t ticks = uses_tsc_ ? read_tsc() : 0;
  last_ = Reading::of(ticks, std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count());
  return last_.ms;
}

}  // namespace pelton::client::detail::produce
