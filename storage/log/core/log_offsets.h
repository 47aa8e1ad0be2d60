// LogOffsets holds the log start offset, the file end, the written end and the next offset of a log, on its shard.
//
// In a running log, neither the start nor the written end passes the next offset. That order need not hold during a
// load, or in a log that is offline or has failed (log_invariants.h).
#pragma once

#include <algorithm>
#include <cstdint>

#include "storage/file/log_types.h"
#include "storage/log/core/offset_observer.h"

namespace pelton::storage {

class LogOffsets : public ObservedOffsets {
 public:
  int64_t start() const { return start_; }
  // The next offset includes the batches that are queued but not yet written.
  int64_t next() const { return next_; }
  const LogPosition& written_end() const { return written_end_; }
  // The batches from here up to the written end are only in the log's tail.
  const LogPosition& file_end() const { return file_end_; }

  // Describes a log that has nothing queued.
  void reset(int64_t start_offset, const LogPosition& end) {
    start_ = start_offset;
    next_ = end.offset;
    file_end_ = end;
    assign(written_end_, end);
  }
  // A load calls this while it searches for the end of the log, and reset() when it has found it.
  void note_found_end(int64_t offset) { assign(next_, offset); }

  // The offsets below `end_offset` now belong to a queued batch, or to a gap in the leader's offsets.
  void assign_below(int64_t end_offset) { assign(next_, end_offset); }
  // Call after a write, and after a roll, which moves the written end to the start of the new segment.
  void note_written(const LogPosition& end, bool in_file) {
    if (in_file) file_end_ = end;
    assign(written_end_, end);
  }
  void note_in_file(const LogPosition& end) { assign(file_end_, end); }
  // Releases the offsets of the queued batches.
  void roll_back() { assign(next_, written_end_.offset); }

  void raise_start(int64_t offset) { assign(start_, std::min(offset, next_)); }
  void limit_start(int64_t offset) { assign(start_, std::min(start_, offset)); }
  // Ends a log whose segments cannot be read at `offset`. The file position of the written end stays as it is.
  void claim_only(int64_t offset) { assign(next_, written_end_.offset = file_end_.offset = offset); }

 private:
  int64_t start_ = 0;
  int64_t next_ = 0;
  LogPosition file_end_;
  LogPosition written_end_;
};

}  // namespace pelton::storage
