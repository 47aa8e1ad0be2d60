// SegmentSwap: the progress of replacing adjacent segments with their merged copy, by Apache Kafka's protocol of
// .cleaned and .swap files. At startup both brokers discard the .swap files if a .cleaned file has the same or a lower
// base offset. Otherwise they delete every segment file that a .log.swap file covers, and remove the .swap suffixes.
//
// The log's owner performs each stage (log_swap.cc), and the round syncs the directory before each stage and after the
// last. A power loss can therefore reorder only the renames within one stage, which are independent of each other.
//
// An error before readers switch to the copy cancels the merge, and so does retention deleting a segment of the group.
// After that point, the log is read under the .swap names, retention stops at the merged segment, and the next round
// resumes the swap first, even on a full disk.
//
// The log and the round share this object. They never use it at the same time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "reactor/base/result.h"
#include "storage/compaction/compaction_plan.h"

namespace pelton::storage {

struct SegmentSwap {
  // The next thing to do.
  enum class Stage : uint8_t {
    kStageIndexes,    // The indexes become .swap files, which stay void while the .log.cleaned file exists.
    kCommit,          // The log becomes a .swap file, and readers switch to the merged segment.
    kRemoveReplaced,  // The files of the old segments become .deleted files, a few segments at a time.
    kRenameLog,       // The log is renamed before the indexes, because a .log.swap file covers renamed indexes too.
    kRenameIndexes,
    kCancel,  // The swap was not committed, so the staged indexes are removed.
    kDone,
  };

  int64_t base_offset() const { return replaced.front().base_offset; }

  std::vector<CompactionPlan::Source> replaced;
  uint64_t size = 0;  // The size of the merged log file.
  bool has_transaction_index = false;
  Stage stage = Stage::kStageIndexes;
  size_t removed = 0;  // Counts the replaced segments whose files are gone.
  // Why the swap was cancelled. ENOENT means that retention has deleted one of the segments.
  std::optional<SysError> cancelled;
};

}  // namespace pelton::storage
