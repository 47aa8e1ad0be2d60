#include "bench/load/client/latency_histogram.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cmath>

#include "bench/load/client/sockets.h"

namespace pelton::bench {
namespace {

constexpr double kCurve[] = {0,  10, 25, 50,   60,   70,   75,    80,    85,    90,    92.5,  95,
                             97, 98, 99, 99.5, 99.7, 99.9, 99.95, 99.97, 99.99, 99.995, 99.999};
constexpr double kBeyond = 10;

}  // namespace

// Values below kSub have a counter each; above, the highest bit chooses the row and the kSubBits below it the counter.
size_t LatencyHistogram::index_of(uint64_t value) {
  value = std::min(value, (uint64_t{1} << kMaxBits) - 1);
  if (value < kSub) return static_cast<size_t>(value);
  int shift = std::bit_width(value) - 1 - kSubBits;
  return static_cast<size_t>(shift + 1) * kSub + static_cast<size_t>((value >> shift) - kSub);
}

uint64_t LatencyHistogram::highest_of(size_t index) {
  if (index < kSub) return index;
  size_t shift = index / kSub - 1;
  return ((uint64_t{index % kSub} + kSub + 1) << shift) - 1;
}

void LatencyHistogram::add_ns(int64_t sample) {
  sample = std::max<int64_t>(sample, 0);
  ++counters_[index_of(static_cast<uint64_t>(sample))];
  ++count_;
  sum_ns_ += static_cast<double>(sample);
  max_ns_ = std::max(max_ns_, sample);
}

void LatencyHistogram::merge(const LatencyHistogram& other) {
  for (size_t i = 0; i < kCounters; ++i) counters_[i] += other.counters_[i];
  count_ += other.count_;
  sum_ns_ += other.sum_ns_;
  max_ns_ = std::max(max_ns_, other.max_ns_);
}

int64_t LatencyHistogram::at_ns(double fraction) const {
  auto rank = static_cast<int64_t>(std::ceil(fraction * static_cast<double>(count_)));
  rank = std::clamp<int64_t>(rank, 1, std::max<int64_t>(count_, 1));
  for (size_t i = 0; i < kCounters; ++i) {
    rank -= counters_[i];
    if (rank <= 0) return std::min(static_cast<int64_t>(highest_of(i)), max_ns_);
  }
  return 0;
}

std::string LatencyHistogram::json_us() const {
  errno = 0;
  if (count_ == 0) fail("no samples");
  auto us = [](int64_t ns) { return static_cast<double>(ns) / 1e3; };
  return fmt::format(R"({{"p50": {:.1f}, "p99": {:.1f}, "p99.9": {:.1f}, "max": {:.1f}, "mean": {:.1f}}})",
                     us(at_ns(0.5)), us(at_ns(0.99)), us(at_ns(0.999)), us(max_ns_),
                     sum_ns_ / static_cast<double>(count_) / 1e3);
}

std::string LatencyHistogram::curve_us() const {
  std::string points;
  for (double percentile : kCurve) {
    if (static_cast<double>(count_) * (1 - percentile / 100) < kBeyond) break;
    points += fmt::format("{}[{}, {:.1f}]", points.empty() ? "" : ", ", percentile,
                          static_cast<double>(at_ns(percentile / 100)) / 1e3);
  }
  return "[" + points + "]";
}

}  // namespace pelton::bench
