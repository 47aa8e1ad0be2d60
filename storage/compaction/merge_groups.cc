#include "storage/compaction/merge_groups.h"

#include <algorithm>
#include <cstdint>
#include <limits>

#include "proto/records/batch.h"

namespace pelton::storage {
namespace {

using Sources = std::span<const CompactionPlan::Source>;

// Copying a segment up to this size costs less than the syncs of the merge.
constexpr uint64_t kSmallSegmentBytes = uint64_t{256} << 10;

// The indexes are built again with at most one entry for each interval and each batch. The time index has the larger
// entries, so it fills first.
uint64_t max_merged_bytes(const CompactionPlan& plan) {
  uint64_t entries = std::max<uint64_t>(plan.segment_index_bytes / TimeIndex::kEntrySize, 1);
  uint64_t bytes_per_entry = std::max<uint64_t>(plan.index_interval_bytes, proto::kBatchHeaderSize);
  return std::min<uint64_t>(plan.segment_bytes, entries * bytes_per_entry);
}

// Returns the end of the longest range from `begin` that fits into one segment.
size_t end_of_fitting(Sources segments, size_t begin, uint64_t max_bytes) {
  const CompactionPlan::Source& first = segments[begin];
  size_t end = begin + 1;
  if (first.merge_class == CompactionPlan::kNeverMerged) return end;
  for (uint64_t bytes = first.size; end < segments.size(); ++end) {
    const CompactionPlan::Source& next = segments[end];
    bytes += next.size;
    bool offsets_fit = next.end - 1 - first.base_offset <= std::numeric_limits<int32_t>::max();
    if (bytes > max_bytes || !offsets_fit || next.merge_class != first.merge_class) break;
  }
  return end;
}

// Adds the range, or its parts on both sides of a segment that is too large to be copied for the rest.
void add_groups(Sources segments, MergeGroup whole, std::vector<MergeGroup>& groups) {
  std::vector<MergeGroup> pending = {whole};
  while (!pending.empty()) {
    MergeGroup range = pending.back();
    pending.pop_back();
    if (range.end - range.begin < 2) continue;
    uint64_t total = 0;
    size_t largest = range.begin;
    for (size_t i = range.begin; i < range.end; ++i) {
      total += segments[i].size;
      if (segments[i].size > segments[largest].size) largest = i;
    }
    if (segments[largest].size <= std::max(kSmallSegmentBytes, total / 2)) {
      groups.push_back(range);
    } else {
      pending.push_back({largest + 1, range.end});
      pending.push_back({range.begin, largest});
    }
  }
}

}  // namespace

std::vector<MergeGroup> find_merge_groups(const CompactionPlan& plan, Sources segments, const MergeLimits& limits) {
  std::vector<MergeGroup> groups;
  for (size_t begin = 0; begin < segments.size();) {
    size_t end = end_of_fitting(segments, begin, std::min(max_merged_bytes(plan), limits.max_bytes));
    add_groups(segments, {begin, end}, groups);
    begin = end;
  }
  std::erase_if(groups, [&](const MergeGroup& group) { return group.end - group.begin < limits.min_segments; });
  return groups;
}

}  // namespace pelton::storage
