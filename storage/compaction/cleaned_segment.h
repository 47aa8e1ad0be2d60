// CleanedSegment: writes the .cleaned files of one new segment, which are its log and its three indexes.
//
// Owner: the compaction round. The plan and the report outlive it. The files stay when it is destroyed.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "proto/records/batch.h"
#include "storage/compaction/compaction_plan.h"
#include "storage/compaction/round_report.h"
#include "storage/file/open_file.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

inline constexpr std::array kCleanedFiles = {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix, kTransactionIndexSuffix};

// Removes the .cleaned files with this base offset that exist.
Status remove_cleaned_files(const CompactionPlan& plan, int64_t base_offset);

class CleanedSegment {
 public:
  // Replaces any .cleaned files that an earlier round left with this base offset.
  static Result<std::unique_ptr<CleanedSegment>> create(const CompactionPlan& plan, int64_t base_offset,
                                                        RoundReport& report);
  CleanedSegment(const CompactionPlan& plan, int64_t base_offset, RoundReport& report, OpenFile file);

  Status append(const proto::BatchView& batch);
  // Appends bytes that are not batches. The next batch gets an index entry.
  Status append_damaged(Bytes bytes);
  void append(const AbortedTransaction& aborted) { aborted_.append(aborted); }
  // Indexes a batch that has the same position in the source, without writing it. A segment that turns out to be
  // unchanged then costs no writes. Only valid before the first append() of a batch.
  void defer(const proto::BatchView& batch);
  bool has_deferred() const { return deferred_from_ < deferred_to_; }
  // Copies the next piece of the deferred batches from the source file.
  Status copy_deferred(FileFd source);

  // Writes what is buffered, and syncs all files. A startup after a clean shutdown checks none of them.
  Status finish();

  int64_t base_offset() const { return base_offset_; }
  uint64_t size() const { return size_; }
  bool has_aborted() const { return has_aborted_; }

 private:
  std::string path(const char* suffix) const { return plan_.path(base_offset_, suffix) + plan_.output_suffix; }
  void index(const proto::BatchView& batch);
  Status write(MutableBytes bytes, uint64_t position);
  Status write_buffer();
  Status sync_index(const IndexFile& index, const char* suffix);

  const CompactionPlan& plan_;
  RoundReport& report_;
  int64_t base_offset_;
  OpenFile file_;
  IndexBlockCache blocks_;
  OffsetIndex offsets_;
  TimeIndex times_;
  TransactionIndex aborted_;
  TimeIndexEntry largest_;
  TimeIndexEntry last_time_entry_;
  uint64_t bytes_since_entry_ = 0;
  uint64_t size_ = 0;  // Includes the deferred and the buffered bytes.
  uint64_t deferred_from_ = 0;
  uint64_t deferred_to_ = 0;
  bool has_aborted_ = false;
  std::vector<uint8_t> buffer_;
};

}  // namespace pelton::storage
