// LogCompaction keeps the progress of compaction between rounds, and plans the next round.
//
// An unfinished swap is resumed before anything else is planned. No plan reaches a transaction whose marker a power
// loss could still remove.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "storage/log/core/log.h"
#include "storage/producer/producer_state.h"

namespace pelton::storage {

class LogCompaction {
 public:
  std::optional<CompactionPlan> next_plan(Log::Parts& log, int64_t now_ms, const LogPosition& stable,
                                          std::span<const OffsetRange> gaps);
  // Call for the marker of a transaction that began in an earlier segment than the log's tail.
  void note_late_marker(Log::Parts& log, const CompletedTransaction& completed);

  // Below this offset, each key occurs once.
  int64_t clean_end() const { return clean_end_; }
  void set_clean_end(int64_t offset) { clean_end_ = offset; }
  void note_merge_done() { merged_end_ = clean_end_; }
  // A truncation calls these two before and after it changes the files.
  void limit_clean_end(int64_t log_end) { clean_end_ = std::min(clean_end_, log_end); }
  void note_truncated() { merged_end_ = 0; }

  // These are defined in log_swap.cc.
  Status advance_swap(Log::Parts& log, const std::shared_ptr<SegmentSwap>& swap);
  void end_swap(Log::Parts& log);
  bool has_unfinished_swap() const { return unfinished_swap_ != nullptr; }

 private:
  // Markers in one segment that end transactions of earlier segments, and that a power loss may still remove.
  struct LateMarkers {
    int64_t first_offset = 0;  // The oldest of the transactions begins here.
    int64_t end_offset = 0;    // The newest marker ends here.
  };

  CompactionPlan empty_plan(const Log::Parts& log) const;
  int64_t durable_outcomes_end(Log::Parts& log);
  void forget_durable_markers(const Log::Parts& log);

  int64_t clean_end_ = 0;
  int64_t merged_end_ = 0;  // Below this offset, no segments are left to merge.
  std::vector<LateMarkers> late_markers_;
  std::shared_ptr<SegmentSwap> unfinished_swap_;
};

}  // namespace pelton::storage
