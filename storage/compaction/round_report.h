// RoundReport: what the passes of one compaction round report to its owner, besides their error codes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/result.h"
#include "storage/file/unsynced_files.h"

namespace pelton::storage {

// A place in a log that compaction could not read or trust, and therefore left as it is.
struct UnreadableData {
  enum class Kind : uint8_t {
    kCorruptBatch,      // The batch fails its CRC or another check of its header.
    kBadRecords,        // The batch is intact, but its records cannot be decompressed or parsed.
    kBadFraming,        // The bytes are not a batch with the expected offsets, so nothing after them can be found.
    kTransactionIndex,  // The index cannot be parsed, or it contradicts the transaction markers in the log.
  };
  Kind kind = Kind::kCorruptBatch;
  std::string path;
  int64_t offset = 0;
};

struct RoundReport {
  static constexpr size_t kMaxUnreadable = 16;

  // Keeps only the first place in each file.
  void note_unreadable(UnreadableData data) {
    bool same_file = !unreadable.empty() && unreadable.back().path == data.path;
    if (!same_file && unreadable.size() < kMaxUnreadable) unreadable.push_back(std::move(data));
  }
  // Records data that the round cannot skip, and returns the error that ends the pass.
  std::unexpected<SysError> stop_at(UnreadableData data) {
    unreadable.push_back(std::move(data));
    return sys_error(EBADMSG);
  }
  Status note_sync(Status outcome) {
    if (!outcome) sync_failed = true;
    return outcome;
  }
  Status note_directory_sync(Status outcome) {
    if (!outcome && is_fsync_error(outcome.error())) sync_failed = directory_sync_failed = true;
    return outcome;
  }
  // A missing file is not a read failure, because retention deletes segments while a round runs.
  std::unexpected<SysError> note_read_error(SysError error) {
    if (error.code != ENOENT && error.code != EBADMSG) read_failed = true;
    return std::unexpected(error);
  }

  uint64_t bytes_moved = 0;  // Counts the bytes read and the bytes written.
  bool read_failed = false;
  int64_t failed_read_offset = -1;  // It is set if batches could not be read.
  bool sync_failed = false;
  bool directory_sync_failed = false;
  std::vector<UnreadableData> unreadable;
};

}  // namespace pelton::storage
