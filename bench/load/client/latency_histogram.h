// Latencies in a fixed amount of memory, whatever their number: a log-linear histogram. Each power of two is
// divided into 128 counters, so a value read from it is at most 1/128 above the sample it stands for; values below
// 128 ns are exact, those beyond 2^40 ns (18 minutes) count as that.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

namespace pelton::bench {

class LatencyHistogram {
 public:
  void add_ns(int64_t sample);
  void merge(const LatencyHistogram& other);

  int64_t count() const { return count_; }
  int64_t max_ns() const { return max_ns_; }
  // The value that at least `fraction` of the samples do not exceed; 0 without samples.
  int64_t at_ns(double fraction) const;

  // {"p50": 12.3, "p99": ..., "p99.9": ..., "max": ..., "mean": ...} in microseconds; fails without samples.
  std::string json_us() const;
  // [[50, 12.3], [75, ...], ..., [99.99, ...]]: percentile and microseconds, as far as ten samples lie beyond the
  // percentile: less than that is chance.
  std::string curve_us() const;

 private:
  static constexpr int kSubBits = 7;
  static constexpr int kMaxBits = 40;
  static constexpr size_t kSub = size_t{1} << kSubBits;
  static constexpr size_t kCounters = static_cast<size_t>(kMaxBits - kSubBits + 1) * kSub;

  static size_t index_of(uint64_t value);
  static uint64_t highest_of(size_t index);

  std::array<int64_t, kCounters> counters_{};
  int64_t count_ = 0;
  int64_t max_ns_ = 0;
  double sum_ns_ = 0;
};

}  // namespace pelton::bench
