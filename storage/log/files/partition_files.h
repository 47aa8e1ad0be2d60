// PartitionFiles: what a partition's directory holds when it is opened, after the traces of interrupted
// work were cleared away: .deleted, .cleaned and .tmp files are removed, .swap files take their place. Only
// .log.deleted files stay for now: they tell a gap that deletion made from one that was lost.
//
// To add a file to the partition directory, define its suffix in storage/segment/segment.h if it belongs to a segment.
// Then handle it in partition_files.cc (loading), retention.cc (deletion) and recovery.cc (rebuilding).
//
// It blocks, so it runs at startup or on a worker thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "reactor/core/file_system.h"

namespace pelton::storage {

struct SegmentFiles {
  int64_t base_offset = 0;
  bool has_offset_index = false;
  bool has_time_index = false;
};

struct PartitionFiles {
  std::vector<SegmentFiles> segments;  // ascending
  std::vector<int64_t> snapshots;      // ascending
  std::vector<int64_t> deleted;        // base offsets of .log.deleted files, ascending
  std::vector<int64_t> replays;        // These segments have a kReplaySuffix file. The offsets ascend.
  std::vector<int64_t> known_gaps;     // These segments have a kKnownGapSuffix file. The offsets ascend.
  std::vector<int64_t> accepted_gaps;  // These segments have a kAcceptedGapSuffix file. The offsets ascend.
  std::vector<int64_t> lone_indexes;   // These offsets have an offset index, but no segment. They ascend.
  bool finished_swap = false;
  bool has_tier_marker = false;
  bool has_tier_guard = false;
  bool has_prefix_request = false;
  bool has_resume_point = false;
  bool has_adopt_marker = false;
  // Says which .swap file is damaged, and where. If it is set, no segment was touched and the lists are empty.
  std::optional<std::string> damaged_swap;
};

// Sorts the names of a directory's files, and touches none of them.
PartitionFiles classify_partition_files(const std::set<std::string, std::less<>>& names);
Result<PartitionFiles> collect_partition_files(FileSystem& files, const std::string& directory);

// `stem` is the path of a segment without its suffix.
Status remove_indexes(FileSystem& files, const std::string& stem);

}  // namespace pelton::storage
