// A log's *tail* holds the batches between its file end and its written end (docs/design/journal.md#tails). These
// functions decide which batches join it, and when it is written.
//
// Invariants:
// - Only the jobs of append_jobs.h write a tail, and no batch is written to the file while the log has one.
// - A tail is never rolled back.
// - It belongs to the active segment, unless it is stuck and retention has closed that segment in order to delete it.
#pragma once

#include <sys/uio.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/file/file_tail.h"
#include "storage/journal/journal_restore.h"
#include "storage/log/core/log_parts.h"

namespace pelton::storage {

// Lets the TailReserve of the log's directory grow in the background, if that is due.
void grow_tail_reserve(Log::Parts& log);
// Adds the oldest queued batches to the tail, and returns true, unless they have to be written to the file.
bool join_tail(Log::Parts& log, const PendingWrite& batches);

// Has the tail written soon, if the file end is below `offset`. Unless it is `awaited`, its writeback starts too.
void want_in_file(Log::Parts& log, int64_t offset, bool awaited = true);
// Returns whether the activity may begin. If not, this removes a tail that may be in its way.
bool may_after_tail(Log::Parts& log, Activity activity);
bool is_tail_due(const Log::Parts& log);

// Returns a copy for a load that replaces the log.
std::optional<JournaledBatches> copy_tail(const Log::Parts& log);
// Call when the tail's batches are in the segment's file by other means, or when that segment is deleted.
void drop_tail(Log::Parts& log);

// One write of the whole tail. perform() runs on a file thread, and the log may be destroyed meanwhile.
class TailWrite {
 public:
  TailWrite(Log::Parts& log, bool starts_writeback);

  Status perform(FileSystem& files);
  // Unlike perform(), it may use the reserve of the disk, and has no result to note.
  Status write(FileSystem& files);
  void note_result(Log::Parts& log) const;
  [[nodiscard]] bool starts_writeback() const { return starts_writeback_; }

 private:
  std::shared_ptr<const FileTail> tail_;
  std::vector<iovec> pieces_;
  uint64_t position_;
  LogPosition end_;
  std::string path_;
  const LogHome* home_;
  bool starts_writeback_;
  bool is_repeated_;
  bool writeback_failed_ = false;
  uint32_t calls_ = 0;
  Status outcome_ = sys_error(ENOMEM);  // This is the result if the task does not run.
};

}  // namespace pelton::storage
