#include "bench/load/programs/generator.h"

#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "bench/load/client/sockets.h"

namespace pelton::bench {
namespace {

constexpr double kWholeCore = 0.9;
constexpr uint64_t kSecondNs = 1'000'000'000;

std::unique_ptr<UringIo> make_io() {
  auto io = UringIo::create();
  errno = 0;
  if (!io) fail(io.error());
  return std::move(*io);
}

}  // namespace

Generator::Generator() : io_(make_io()) {}

void Generator::run(const std::function<bool()>& done, const std::function<uint64_t()>& next_due, int64_t limit_s) {
  const uint64_t until = io_->now_ns() + static_cast<uint64_t>(limit_s) * kSecondNs;
  ReadyList ready;
  while (!done()) {
    uint64_t due = next_due();
    errno = 0;
    if (io_->now_ns() > until) fail(fmt::format("not done after {} s", limit_s));
    io_->poll(ready, std::min(due, until + 1));
    while (!ready.empty()) {
      Completion& ended = ready.front();
      ready.pop_front();
      ended.run();
    }
  }
}

void Generator::start_clock() {
  wall_ns_ = -monotonic_ns();
  cpu_ns_ = -thread_cpu_ns();
}

void Generator::stop_clock() {
  wall_ns_ += monotonic_ns();
  cpu_ns_ += thread_cpu_ns();
}

std::string Generator::json(const LatencyHistogram& late, const LatencyHistogram& latency) const {
  double cores = static_cast<double>(cpu_ns_) / static_cast<double>(wall_ns_);
  int64_t late_ns = late.at_ns(0.99);
  bool limit = cores > kWholeCore || 2 * late_ns > latency.at_ns(0.99);
  return fmt::format(R"({{"cores": {:.2f}, "late_p50_us": {:.1f}, "late_p99_us": {:.1f}, "limit": {}}})", cores,
                     static_cast<double>(late.at_ns(0.5)) / 1e3, static_cast<double>(late_ns) / 1e3, limit);
}

void Generator::print_closed(int64_t requests, int64_t bytes, const LatencyHistogram& latency) const {
  fmt::print(R"({{"requests": {}, "bytes": {}, "seconds": {:.3f}, "latency_us": {}, "generator": {}}})"
             "\n",
             requests, bytes, seconds(), latency.json_us(), json({}, latency));
}

}  // namespace pelton::bench
