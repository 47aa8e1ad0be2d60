// RemoteChain is the sequence of remote segments that a consumer reads from the log start, for retention.
//
// It counts every offset once, so duplicates, unfinished copies and other histories add nothing. It grows in bounded
// steps, and is only valid while the history is not truncated and its segments are not deleted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "reactor/core/work_budget.h"
#include "storage/remote/remote_segments.h"

namespace pelton::broker {

class RemoteChain {
 public:
  // Returns false if it has to be called again. The chain ends at the first offset that only the local log has.
  bool extend(const storage::RemoteSegments& segments, storage::EpochHistory history, int64_t log_start,
              int64_t local_start, WorkStep& step);
  // Returns the end of the oldest segments that are older than `before_ms`, or whose removal leaves at least
  // `max_bytes` together with the `local_bytes` after the chain. A negative limit is none. It returns 0 for no segment.
  [[nodiscard]] int64_t expired_end(int64_t before_ms, int64_t max_bytes, uint64_t local_bytes, int64_t upper) const;

  [[nodiscard]] int64_t end() const { return end_; }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  // Returns the end of the first range of offsets that neither tier has, or 0.
  [[nodiscard]] int64_t first_hole_end() const;
  // Returns the start of that range, or 0 if it begins at the log start.
  [[nodiscard]] int64_t first_hole_start() const;

 private:
  struct Link {
    int64_t end = 0;
    int64_t max_timestamp_ms = 0;
    uint32_t bytes = 0;
    bool is_hole = false;
  };

  void add(const Link& link);

  std::deque<Link> links_;
  int64_t end_ = 0;
  uint64_t bytes_ = 0;
  size_t holes_ = 0;
};

}  // namespace pelton::broker
