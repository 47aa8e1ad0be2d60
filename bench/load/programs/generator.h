// The load generator's thread: one Io, what it runs, and what the generator itself costs. A figure whose limit was
// the generator and not the broker has to say so.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "bench/load/client/latency_histogram.h"
#include "reactor/uring/uring_io.h"

namespace pelton::bench {

class Generator {
 public:
  Generator();

  Io& io() { return *io_; }
  // Polls until done() is true. `next_due` runs before each wait: it does what is due and gives the time at which it
  // wants to run again. Fails when `limit_s` pass.
  void run(const std::function<bool()>& done, const std::function<uint64_t()>& next_due, int64_t limit_s);

  // From here on its CPU counts, until stop_clock().
  void start_clock();
  void stop_clock();
  double seconds() const { return static_cast<double>(wall_ns_) / 1e9; }

  // {"cores": 0.42, "late_p50_us": 4.5, "late_p99_us": 12.3, "limit": false}.
  // `late`: how late requests left that nothing but the generator held back; `latency`: what was measured. The limit
  // was the generator when it used up its core, or when more than half of the measured p99 may be its own.
  std::string json(const LatencyHistogram& late, const LatencyHistogram& latency) const;
  // Prints the JSON object of a closed loop.
  void print_closed(int64_t requests, int64_t bytes, const LatencyHistogram& latency) const;

 private:
  std::unique_ptr<UringIo> io_;
  int64_t wall_ns_ = 0, cpu_ns_ = 0;
};

}  // namespace pelton::bench
