// LogCompaction keeps the progress of compaction between rounds, plans the next round, and puts the segments
// that a cleaner thread has written in place (compaction.h). A log has one round at a time.
//
// An unfinished swap is resumed before anything else is planned. No plan reaches a transaction whose marker a power
// loss could still remove.
//
// A round ends without advancing the clean end if its log fails or is loaded again, or if its .log.cleaned file is
// removed. Otherwise a later round could remove a tombstone whose older values are still there.
//
// A failed sync of the partition's directory is recorded like one after a roll. The partition is not compacted again,
// its next sync of the directory fails, and the shutdown is not clean. An unfinished swap waits for the next startup.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "storage/log/core/log.h"

namespace pelton::storage {

struct CompactionPlan;  // compaction_plan.h
struct CompletedTransaction;
struct SegmentSwap;  // segment_swap.h

class LogCompaction {
 public:
  explicit LogCompaction(Log::Parts& log) : log_(log) {}

  // Returns the round that is due for the closed, synced segments that end at or below the last stable offset.
  std::optional<CompactionPlan> plan(int64_t now_ms, const LogPosition& stable);
  // Estimates, without reading a file, the size of the closed segments that a round would clean. With `round_end`, it
  // counts those that follow a round in progress.
  uint64_t bytes_due(std::optional<int64_t> round_end, int64_t stable_offset) const;
  // Call for the marker of a transaction that began in an earlier segment than the log's tail.
  void note_late_marker(const CompletedTransaction& completed);

  // Below this offset, each key occurs once. A clean stop keeps it.
  int64_t clean_end() const { return clean_end_; }
  void set_clean_end(int64_t offset) { clean_end_ = offset; }
  // Records that nothing below clean_end() is left to merge.
  void note_merge_done() { merged_end_ = clean_end_; }
  // A truncation calls these two before and after it changes the files.
  void limit_clean_end(int64_t log_end) { clean_end_ = std::min(clean_end_, log_end); }
  void note_truncated() { merged_end_ = 0; }

  // The rest is defined in log_swap.cc. After EINPROGRESS, repeat a call later.

  // Replaces a segment's file with its cleaned one. The old file stays for its readers. ENOENT means that the segment
  // was deleted meanwhile. ECANCELED means that the new file was removed, and the round must end.
  Status put_in_place(int64_t base_offset, uint64_t size);
  // Performs the next stage of replacing several segments with their merged copy. The directory must have been synced
  // since the previous stage. After an error the log stays readable, and the next plan resumes the swap.
  Status advance_swap(const std::shared_ptr<SegmentSwap>& swap);
  void end_swap();
  bool has_unfinished_swap() const { return unfinished_swap_ != nullptr; }

 private:
  // Markers in one segment that end transactions of earlier segments, and that a power loss may still remove.
  struct LateMarkers {
    int64_t first_offset = 0;  // The oldest of the transactions begins here.
    int64_t end_offset = 0;    // The newest marker ends here.
  };

  std::optional<CompactionPlan> next_plan(int64_t now_ms, const LogPosition& stable);
  CompactionPlan empty_plan() const;
  int64_t durable_outcomes_end();
  void forget_durable_markers();

  Log::Parts& log_;
  int64_t clean_end_ = 0;
  int64_t merged_end_ = 0;  // Below this offset, no segments are left to merge.
  std::vector<LateMarkers> late_markers_;
  std::shared_ptr<SegmentSwap> unfinished_swap_;
};

}  // namespace pelton::storage
