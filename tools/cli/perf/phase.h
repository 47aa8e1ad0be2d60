// The state that the producers and consumers of one phase share, and the counts that each of them keeps.
#pragma once

#include <algorithm>
#include <atomic>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/perf/load.h"
#include "tools/cli/perf/perf_report.h"

namespace pelton::cli::perf {

// Summarizes the records of a partition. A value starts with a stamp, which is its scheduled time in nanoseconds.
struct Tally {
  void add(const Tally& other) {
    records += other.records;
    stamp_sum += other.stamp_sum;
    last_offset = std::max(last_offset, other.last_offset);
  }

  int64_t records = 0;
  uint64_t stamp_sum = 0;
  int64_t last_offset = -1;
};

// The acknowledged records of a topic. Consumers may read `partitions` once `complete` is set.
struct Ledger {
  std::vector<Tally> partitions;
  std::atomic<bool> complete = false;
};

struct Phase {
  explicit Phase(const Load& load) : measured_from(start + load.warmup) {}
  [[nodiscard]] bool stopped() const { return failed || interrupted(); }

  const Time start = PerfClock::now();
  std::atomic<Time> measured_from;
  std::atomic<bool> failed = false;
  std::atomic<bool> topic_full = false;
};

// Covers the records after the warm-up. The alignment keeps the counts of different threads in different cache lines.
struct alignas(64) Counts {
  void add(const Counts& other) {
    records += other.records;
    last = std::max(last, other.last);
    latencies.add(other.latencies);
  }

  int64_t records = 0;
  Time last;
  Latencies latencies;
};

}  // namespace pelton::cli::perf
