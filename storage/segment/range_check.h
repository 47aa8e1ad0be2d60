// RangeCheck loads the batches of a segment from an offset on, and finds out how far they are intact.
//
// The log's shard fills the inputs and reads the results. A file thread calls run() in between, which blocks.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "reactor/core/io.h"
#include "storage/format/offset_index.h"
#include "storage/segment/checked_runs.h"
#include "storage/segment/damage_survey.h"

namespace pelton::storage {

struct RangeCheck {
  Status run(FileSystem& files, const std::atomic<bool>& cancelled);

  SegmentPin pin;
  FileFd file = -1;
  std::shared_ptr<ReadPacer> pacer;  // It may be null.
  // Its cursor is a known boundary of batches at or before `offset`. The check starts there unless the batches confirm
  // one of the entries, which lie after it and descend.
  DamageSurvey survey;
  std::vector<OffsetIndexEntry> entries;
  int64_t offset = 0;
  uint64_t bytes = 0;           // The check covers this much after the batch with `offset`.
  bool requests_range = false;  // Otherwise the kernel's readahead loads it, and more.
  // Sending is a page's second read. In a small cache, slices that were sent would displace those that still wait.
  bool protects_pages = false;

  std::vector<CheckedRuns::Run> runs;                // These are the run with `offset`, and the damage around it.
  std::vector<std::pair<int64_t, int64_t>> damaged;  // Each has a first offset and an end offset.
};

}  // namespace pelton::storage
