// LogCopy mirrors the files of a live log into another directory, in passes. Everything that it writes is synced.
//
// The methods block. The object belongs to one worker thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/uuid.h"
#include "reactor/core/file_system.h"
#include "storage/journal/journal_restore.h"

namespace pelton::storage {

class LogCopy {
 public:
  struct SegmentExtent {
    int64_t base_offset = 0;
    int64_t end_offset = 0;
    uint64_t bytes = 0;
  };
  struct Pass {
    std::vector<SegmentExtent> segments;  // These bytes are written, so only a truncation or a compaction changes them.
    uint64_t max_bytes = UINT64_MAX;
    bool start_over = false;
    bool last = false;  // No file changes any more, so the pass also copies the small files of the active segment.
    std::optional<JournaledBatches> tail;  // The last pass adds these batches, which the source could not store.
  };
  struct Progress {
    uint64_t bytes_in_pass = 0;
    uint64_t segment_bytes = 0;  // The copy's segments have this size.
    int64_t end_offset = 0;      // Within a segment, this is an estimate.
    bool caught_up = false;      // The copy has all the bytes that the pass has named.
  };

  LogCopy(std::string from, std::string to, Uuid topic_id)
      : from_(std::move(from)), to_(std::move(to)), topic_id_(topic_id) {}

  // Creates the directory with its partition.metadata, unless that has been done.
  Status create(FileSystem& files);
  Status run(FileSystem& files, const Pass& pass);
  [[nodiscard]] const Progress& progress() const { return progress_; }
  [[nodiscard]] std::vector<std::string> file_names() const;

 private:
  struct Copied {
    uint64_t bytes = 0;
    int64_t modified_ms = -1;
  };

  Status copy_segments(FileSystem& files, const Pass& pass);
  Status add_tail(FileSystem& files, const JournaledBatches& tail);
  Status copy_other_files(FileSystem& files, const Pass& pass);
  Status copy_if_changed(FileSystem& files, const std::string& name);
  Status extend(FileSystem& files, const std::string& name, uint64_t end);
  Status remove(FileSystem& files, const std::string& name);

  std::string from_;
  std::string to_;
  Uuid topic_id_;
  bool created_ = false;
  std::map<std::string, Copied> copied_;
  Progress progress_;
};

}  // namespace pelton::storage
