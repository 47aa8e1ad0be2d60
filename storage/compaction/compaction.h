// Compaction: one round over a log with cleanup.policy=compact: of the records with the same key the newest stays. The
// log's owner makes the plan and puts each segment that was written anew in place of the old one (log_compaction.cc);
// everything that reads and writes in between is done here, in pieces, on a thread that may wait for the disk.
//
// 1. The keys of what came since the last round, with their newest offsets (key_offsets.h). When there is no room for
//    more of them the round ends there, and the next one goes on.
// 2. Every closed segment up to there is written again without what is to go (batch_cleaner.h), as <name>.cleaned, and
//    synced; so is its transaction index.
//
// After a crash each segment, and each transaction index, is the old one or the new one; any mixture is sound. A
// tombstone goes only when the segments before it, without what it deleted, have their names on stable storage; so does
// a marker, and with it the snapshots of producers in which its transaction may be open.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/records/batch.h"
#include "storage/compaction/batch_cleaner.h"
#include "storage/compaction/compaction_plan.h"
#include "storage/file/batch_reader.h"
#include "storage/file/open_file.h"
#include "storage/format/index_file.h"
#include "storage/format/offset_index.h"
#include "storage/format/time_index.h"
#include "storage/format/transaction_index.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

inline constexpr const char* kCleanedSuffix = ".cleaned";

// The files of a segment that are written anew, the log first.
inline constexpr std::array kCleanedFiles = {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix,
                                             kTransactionIndexSuffix};

class Compaction {
 public:
  explicit Compaction(CompactionPlan plan);
  Compaction(const Compaction&) = delete;
  Compaction& operator=(const Compaction&) = delete;

  enum class Step {
    kMore,       // call again
    kRewritten,  // rewritten() is to be put in place, unless its segment was deleted meanwhile; then call again
    kDone,
    kFailed,     // error(); what is in place is sound
  };
  // A few MiB of work, on any thread.
  Step run();

  struct Rewritten {
    int64_t base_offset = 0;
    uint64_t size = 0;
  };
  const Rewritten& rewritten() const { return rewritten_; }
  // Read and written so far.
  uint64_t bytes_moved() const { return bytes_moved_; }
  // Up to there each key is there once, after kDone.
  int64_t clean_end() const { return cleaner_->clean_end(); }
  SysError error() const { return error_; }
  // What failed was to read the log, or a sync; else it was something else.
  bool read_failed() const { return read_failed_; }
  bool sync_failed() const { return sync_failed_; }

 private:
  // A segment that is being read.
  struct Reading {
    Reading(FileSystem& files, OpenFile opened, uint64_t size)
        : file(std::move(opened)), batches(files, file.fd(), 0, size) {}
    OpenFile file;
    BatchReader batches;
  };
  // The new file of a segment, and its indexes.
  struct Writing {
    Writing(FileSystem& files, OpenFile opened, int64_t base_offset);
    void note(const proto::BatchView& batch, int32_t index_interval_bytes);
    OpenFile file;
    IndexBlockCache blocks;
    OffsetIndex offsets;
    TimeIndex times;
    TransactionIndex aborted;
    TimeIndexEntry largest;
    TimeIndexEntry last_time;
    uint64_t since_entry = 0;
    uint64_t size = 0;     // with what is in the buffer
    uint64_t written = 0;
    bool changed = false;  // anything is not as it was
    std::vector<uint8_t> buffer;
  };

  std::string path(int64_t base_offset, const char* suffix) const;
  Step fail(SysError error);
  Step fail_to_read(SysError error);
  Status note_sync(Status outcome);
  size_t count_moved(size_t bytes);
  Step read_aborted();
  Status open_source();
  Status sync_names();
  Step index_some();
  Step begin_segment();
  Step rewrite_some();
  Status rewrite_batch(Bytes bytes, bool last);
  Status write(bool all);
  Status write_indexes();
  Status write_aborted();
  Status forget_snapshots();
  Step end_segment();

  CompactionPlan plan_;
  FileSystem& files_;
  std::optional<BatchCleaner> cleaner_;
  size_t at_ = 0;  // of the plan's segments
  bool indexing_ = true;
  bool names_synced_ = false;
  std::unique_ptr<Reading> reading_;
  std::unique_ptr<Writing> writing_;
  uint64_t bytes_moved_ = 0;
  Rewritten rewritten_;
  SysError error_;
  bool read_failed_ = false;
  bool sync_failed_ = false;
};

}  // namespace pelton::storage
