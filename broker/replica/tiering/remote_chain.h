// RemoteChain is the sequence of remote segments that a consumer reads from the log start, for retention.
//
// It counts every offset once, so duplicates, unfinished copies and other histories add nothing. It grows in bounded
// steps, and is only valid while the history is not truncated and its segments are not deleted.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "reactor/core/work_budget.h"
#include "storage/log/core/log.h"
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
  // Returns the first range of offsets that neither tier had. A late record may fill it, so start a new chain then.
  [[nodiscard]] std::optional<storage::OffsetRange> first_hole() const { return first_hole_; }

 private:
  struct Link {
    int64_t end = 0;
    int64_t max_timestamp_ms = 0;
    uint32_t bytes = 0;
  };

  std::deque<Link> links_;
  int64_t end_ = 0;
  uint64_t bytes_ = 0;
  std::optional<storage::OffsetRange> first_hole_;
};

}  // namespace pelton::broker
