// The load that every side of a comparison receives, and the options that describe it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"
#include "tools/cli/perf/perf_clock.h"

namespace pelton::cli::perf {

using Time = PerfClock::time_point;
using Duration = PerfClock::duration;

inline double to_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }
inline Duration from_seconds(double seconds) { return Duration(static_cast<int64_t>(seconds * 1e9)); }

struct Load {
  static std::vector<Option> options();
  Load(Arguments& arguments, size_t sides);

  // Returns the number of records that fit into one topic.
  [[nodiscard]] int64_t max_records() const;

  int64_t rounds;
  bool latency_only;
  Duration warmup;
  Duration duration;
  int64_t producers;
  int64_t consumers;
  int64_t record_size;
  int64_t keys;
  int64_t compressible;
  int64_t throughput;  // It is 0 if the produce phase has no rate limit.
  int64_t rate;
  int64_t max_mib;
  std::chrono::milliseconds timeout;
  client::NewTopic topic;  // Its name is the prefix of the topics' names.
};

}  // namespace pelton::cli::perf
