// SegmentMerge: the pass of a compaction round that copies each group of small segments (merge_groups.h) into one
// segment, which the log's owner then swaps in (segment_swap.h). The copy keeps every record. It omits only the empty
// batch headers that marked the ends of the old segments. A segment with damaged data is not merged.
//
// Owner: the compaction round. The plan and the report outlive it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "storage/compaction/cleaned_segment.h"
#include "storage/compaction/merge_groups.h"
#include "storage/compaction/segment_swap.h"
#include "storage/compaction/source_reader.h"

namespace pelton::storage {

class SegmentMerge {
 public:
  // Merges among these adjacent segments, after finishing the plan's unfinished swap.
  SegmentMerge(const CompactionPlan& plan, std::vector<CompactionPlan::Source> segments, const MergeLimits& limits,
               RoundReport& report);

  enum class Step : uint8_t {
    kMore,
    kSwap,  // The owner must pass swap() to LogCompaction::advance_swap before the next call.
    kDone,
  };
  Result<Step> run();
  const std::shared_ptr<SegmentSwap>& swap() const { return swap_; }
  // The segments as they are now.
  const std::vector<CompactionPlan::Source>& segments() const { return segments_; }

 private:
  Status sync_directory();
  Status classify_some();
  Status remove_stale_files();
  Result<Step> begin_group();
  Status copy_some();
  Status copy_next();
  Status open_source();
  Status finish_copy();
  Result<Step> continue_swap();
  void exclude(size_t index);

  const CompactionPlan& plan_;
  RoundReport& report_;
  std::vector<CompactionPlan::Source> segments_;
  MergeLimits limits_;
  size_t classified_ = 0;
  bool stale_files_removed_ = false;
  // The current group is the last one. Going backwards keeps the indexes of the other groups valid.
  std::vector<MergeGroup> groups_;
  size_t at_ = 0;  // The segment that is being copied.
  std::unique_ptr<SourceReader> reader_;
  std::unique_ptr<CleanedSegment> output_;
  std::shared_ptr<SegmentSwap> swap_;
};

}  // namespace pelton::storage
