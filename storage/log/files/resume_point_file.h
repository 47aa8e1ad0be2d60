// The blocking steps that put a log's resume point (storage/format/resume_point.h) into its file.
//
// The functions that take a log run on the thread that owns it, and those of a load block. A PointDraft belongs to one
// thread at a time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "storage/format/resume_point.h"
#include "storage/log/core/log_parts.h"
#include "storage/producer/producer_map.h"

namespace pelton::storage {

// What a log knows of a point from its memory alone.
class PointDraft {
 public:
  // Returns whether enough bytes follow the last point. A point holds every producer, so many of them space it further.
  static bool is_due(Log::Parts& log);

  // Describes the end of the log, including its queued batches. `last_header` is at `position` of the last segment, and
  // is empty if that segment is.
  PointDraft(Log::Parts& log, Bytes last_header, uint64_t position);

  [[nodiscard]] int64_t offset() const { return point_.offset; }
  // Writes the point under a temporary name. Sync paths_to_sync() next, then call rename(), then sync the directory.
  Status write(FileSystem& files, const std::string& directory);
  [[nodiscard]] std::vector<SyncPath> paths_to_sync(const std::string& directory) const;
  Status rename(FileSystem& files, const std::string& directory) const;

 private:
  ResumePoint point_;
  ProducerMap producers_;
  bool counted_aborts_;  // It is false if the log has not looked at its transaction index yet.
  bool keeps_previous_;
};

// Saves a point at the end of a loaded log if one is due, after syncing the segments from `unsynced_offset` on. The
// caller syncs the directory. Only a failed sync is an error, because a log can do without the point.
Status save_resume_point(Log::Parts& log, int64_t unsynced_offset);

}  // namespace pelton::storage
