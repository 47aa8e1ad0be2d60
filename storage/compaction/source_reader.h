// SourceReader: reads the batches of one segment of a compaction plan, and checks that their offsets ascend within the
// segment's range. The CRC does not cover a batch's base offset, and a damaged one would make an old record the newest
// of its key.
//
// Owner: the compaction round. The plan and the report outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/records/batch.h"
#include "storage/compaction/compaction_plan.h"
#include "storage/compaction/round_report.h"
#include "storage/file/batch_reader.h"
#include "storage/file/open_file.h"

namespace pelton::storage {

// One step of a round ends when it has read and written this many bytes.
inline constexpr uint64_t kCompactionStepBytes = uint64_t{4} << 20;

// Whether the batch's header is valid and its CRC matches.
bool is_intact(const proto::BatchView& batch);

// Returns the entries of a segment's transaction index. A damaged index is reported and gives EBADMSG.
Result<std::vector<AbortedTransaction>> read_aborted_of(const CompactionPlan& plan, int64_t base_offset,
                                                        RoundReport& report);

class SourceReader {
 public:
  // ENOENT means that retention has deleted the segment.
  static Result<std::unique_ptr<SourceReader>> open(const CompactionPlan& plan, const CompactionPlan::Source& source,
                                                    RoundReport& report);
  SourceReader(const CompactionPlan& plan, const CompactionPlan::Source& source, RoundReport& report, OpenFile file);

  // Returns the next batch, which is valid until the next call, or nullopt at the end. Bytes that are not a batch with
  // the expected offsets are reported and give EBADMSG.
  Result<std::optional<proto::BatchView>> next();
  // Whether the batch that next() returned is the last of the segment.
  bool at_last_batch() const { return read_to_ == source_.size; }
  const std::string& path() const { return path_; }
  FileFd fd() const { return file_.fd(); }

 private:
  CompactionPlan::Source source_;
  RoundReport& report_;
  std::string path_;
  OpenFile file_;
  BatchReader batches_;
  int64_t next_offset_;
  uint64_t read_to_ = 0;
};

}  // namespace pelton::storage
