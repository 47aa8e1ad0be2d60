// Compaction: one round over a log with cleanup.policy=compact: of the records with the same key the newest stays. The
// log's owner makes the plan and puts each segment that was written anew in place of the old one (log_compaction.cc);
// everything that reads and writes in between is done here, in pieces, on a thread that may wait for the disk.
//
// 1. The keys of what came since the last round, with their newest offsets (key_offsets.h). When there is no room for
//    more of them the round ends there, and the next one goes on.
// 2. If transactions are involved, their indexes are checked against the markers (transaction_audit.h).
// 3. Every closed segment up to there is written again without what is to go (batch_cleaner.h), as <name>.cleaned, and
//    synced; so are its indexes.
// 4. Small clean segments are merged (segment_merge.h). Long runs of tiny segments are also merged before step 1.
//
// After a crash each segment, and each transaction index, is the old one or the new one; any mixture is sound. A
// tombstone goes only when the segments before it, without what it deleted, have their names on stable storage; so does
// a marker, and with it the snapshots of producers in which its transaction may be open.
//
// Cleaning a segment takes several syncs however small it is, which is why runs of at least 16 segments that fit into
// 4 MiB are merged first. Cleaning and merging are separate passes so that cleaning replaces one file with one file.
// The later merge groups by the sizes after cleaning, so segments that shrink are merged in the same round. The round's
// cleaner thread ends after at most 5 s without another round.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "proto/records/batch.h"
#include "storage/compaction/batch_cleaner.h"
#include "storage/compaction/cleaned_segment.h"
#include "storage/compaction/compaction_plan.h"
#include "storage/compaction/round_report.h"
#include "storage/compaction/segment_merge.h"
#include "storage/compaction/source_reader.h"
#include "storage/compaction/transaction_audit.h"
#include "storage/file/open_file.h"

namespace pelton::storage {

class Compaction {
 public:
  explicit Compaction(CompactionPlan plan);
  Compaction(const Compaction&) = delete;
  Compaction& operator=(const Compaction&) = delete;

  enum class Step {
    kMore,       // call again
    kRewritten,  // rewritten() is to be put in place, unless its segment was deleted meanwhile; then call again
    kSwap,       // Pass swap() to LogCompaction::advance_swap, and call again unless that fails.
    kDone,
    kFailed,     // error(); what is in place is sound
  };
  // A few MiB of work, on any thread.
  Step run();

  struct Rewritten {
    int64_t base_offset = 0;
    uint64_t size = 0;
    uint64_t old_size = 0;
    int64_t removed_records = 0;
  };
  const Rewritten& rewritten() const { return rewritten_; }
  const std::shared_ptr<SegmentSwap>& swap() const { return merge_->swap(); }
  // Read and written so far.
  uint64_t bytes_moved() const { return report_.bytes_moved; }
  // Up to there each key is there once. It advances when merging begins, so it also holds after kFailed.
  int64_t clean_end() const { return clean_end_; }
  // Whether kDone means that nothing below clean_end() is left to merge.
  bool merges_everything() const { return plan_.unfinished_swap == nullptr; }
  SysError error() const { return error_; }
  // What failed was to read the log, or a sync; else it was something else.
  bool read_failed() const { return report_.read_failed; }
  int64_t failed_read_offset() const { return report_.failed_read_offset; }
  bool sync_failed() const { return report_.sync_failed; }
  bool directory_sync_failed() const { return report_.directory_sync_failed; }
  // The end of the last segment whose file was gone. If that is above the log start offset, the file may be put back,
  // and the owner must end the round without using this step's result.
  int64_t missing_end() const { return missing_end_; }
  // The data that the round has left as it is. After a failure with EBADMSG, the last entry is the cause.
  const std::vector<UnreadableData>& unreadable() const { return report_.unreadable; }

 private:
  Result<Step> run_pass();
  Result<Step> read_aborted();
  Result<bool> open_source();
  Status sync_names();
  Result<Step> index_some();
  Result<Step> audit_some();
  Result<Step> begin_segment();
  Result<Step> rewrite_some();
  Status rewrite_batch(const proto::BatchView& batch);
  Status forget_snapshots();
  Result<Step> end_segment();
  Result<Step> merge_some();

  CompactionPlan plan_;
  FileSystem& files_;
  RoundReport report_;
  int64_t clean_end_;
  int64_t missing_end_ = 0;
  std::optional<BatchCleaner> cleaner_;
  std::optional<TransactionAudit> audit_;
  std::optional<SegmentMerge> merge_;
  size_t at_ = 0;  // of the plan's segments
  bool cleaning_due_ = false;  // The passes that clean have not finished yet.
  bool indexing_ = true;
  bool has_transactions_ = false;
  bool names_synced_ = false;
  std::unique_ptr<SourceReader> reading_;
  std::unique_ptr<CleanedSegment> writing_;
  std::optional<OpenFile> replaced_;  // This is the old file of the segment that was rewritten last.
  bool changed_ = false;  // The segment that is being written differs from its source.
  int64_t removed_records_ = 0;  // It counts within the segment that is being written.
  std::vector<uint8_t> cleaned_batch_;
  Rewritten rewritten_;
  SysError error_;
};

}  // namespace pelton::storage
