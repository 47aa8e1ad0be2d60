// Counts the records and the latencies of a perf command, and prints its progress and its result.
#pragma once

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pelton/properties.h"
#include "tools/cli/base/command.h"
#include "tools/cli/base/format.h"
#include "tools/cli/perf/perf_clock.h"

namespace pelton::cli {

// A histogram of constant size. Each power of two has 128 buckets, so a percentile is less than 1% too high.
class Latencies {
 public:
  void add(PerfClock::duration latency) {
    auto ns = static_cast<uint64_t>(std::max<int64_t>(std::chrono::nanoseconds(latency).count(), 0));
    auto shift = static_cast<size_t>(std::bit_width(ns >> (kPrecisionBits + 1)));
    ++buckets_[(shift << kPrecisionBits) + (ns >> shift)];
    ++count_;
    sum_ns_ += static_cast<double>(ns);
    max_ns_ = std::max(max_ns_, ns);
  }
  void add(const Latencies& other);

  [[nodiscard]] bool empty() const { return count_ == 0; }
  [[nodiscard]] double percentile_ms(uint64_t per_mille) const;
  [[nodiscard]] std::string text() const;
  [[nodiscard]] std::string json() const;

 private:
  static constexpr size_t kPrecisionBits = 7;

  [[nodiscard]] double average_ms() const;

  std::vector<uint64_t> buckets_ = std::vector<uint64_t>(64 << kPrecisionBits);
  uint64_t count_ = 0;
  double sum_ns_ = 0;
  uint64_t max_ns_ = 0;
};

// Only one thread at a time may use it. It is aligned because the sender thread updates it for each record, and must
// not share a cache line with the variables of the thread that calls send().
class alignas(64) PerfReport {
 public:
  // Reads --reporting-interval, --json and --print-metrics. `verb` is "sent" or "received".
  PerfReport(Arguments& arguments, std::string_view verb);

  void start();
  void add_latency(PerfClock::duration latency) { window_.latencies.add(latency); }
  // Counts completed records. It prints a progress line if the reporting interval has passed.
  void add_records(int64_t records, size_t bytes, PerfClock::time_point now) {
    window_.records += records;
    window_.bytes += static_cast<int64_t>(bytes);
    last_record_ = now;
    if (now - window_start_ >= interval_) print_progress();
  }
  // Prints the result. The measured time ends with the last record. `json` and `text` hold the command's own results.
  Error print_result(const client::Metrics& metrics, JsonObject json = {}, std::string_view text = {});

 private:
  struct Totals {
    int64_t records = 0;
    int64_t bytes = 0;
    Latencies latencies;
  };

  void print_progress();
  void close_window();
  [[nodiscard]] std::string summary(const Totals& totals, double seconds) const;

  std::string_view verb_;
  PerfClock::duration interval_;
  bool json_;
  bool print_metrics_;
  double start_cpu_seconds_ = 0;
  PerfClock::time_point start_;
  PerfClock::time_point window_start_;
  PerfClock::time_point last_record_;
  Totals window_;
  Totals total_;  // It does not include the current window.
};

}  // namespace pelton::cli
