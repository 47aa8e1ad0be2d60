// Chooses which adjacent segments of a compacted log are merged into one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "storage/compaction/compaction_plan.h"

namespace pelton::storage {

// A range of at least two segments, as indexes into the list that was grouped.
struct MergeGroup {
  size_t begin = 0;
  size_t end = 0;
  friend bool operator==(const MergeGroup&, const MergeGroup&) = default;
};

// Further limits on a group, besides those of the topic.
struct MergeLimits {
  uint64_t max_bytes = UINT64_MAX;
  size_t min_segments = 2;
};

// Groups from the front as Apache Kafka's cleaner does: the result fits segment.bytes and segment.index.bytes, and its
// offsets fit the 31 bits of an index entry. In addition, the members of a group have the same merge class, and a large
// segment joins only when that at least doubles its size, so each byte is copied a logarithmic number of times.
//
// A segment is large above 256 KiB. With cleanup.policy=compact,delete, the largest timestamps of a group must fall
// into the same 1/4 of retention.ms, and segments without timestamps are not merged. Otherwise each merge would make
// old records young again, and they would never expire. A segment that is corrupt or wholly below the log start offset
// is not merged.
std::vector<MergeGroup> find_merge_groups(const CompactionPlan& plan, std::span<const CompactionPlan::Source> segments,
                                          const MergeLimits& limits = {});

}  // namespace pelton::storage
