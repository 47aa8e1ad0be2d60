// The offsets of a partition that consumers can read, and the lag of a group in them.
#pragma once

#include <algorithm>
#include <cstdint>

namespace pelton::broker {

struct ReadableRange {
  // Deleted records are no lag, so a lag is at most the size of the range.
  [[nodiscard]] int64_t limit_lag(int64_t lag) const { return std::min(lag, std::max<int64_t>(end - start, 0)); }
  // A committed offset is any number that a client chose, so the difference is guarded against overflow.
  [[nodiscard]] int64_t lag_of(int64_t committed) const {
    return limit_lag(end - std::clamp<int64_t>(committed, 0, std::max<int64_t>(end, 0)));
  }

  int64_t start = 0;  // This is the log start offset.
  int64_t end = 0;    // This is the high watermark.
};

}  // namespace pelton::broker
