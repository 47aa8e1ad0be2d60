#include "storage/compaction/source_reader.h"

#include <utility>

namespace pelton::storage {

bool is_intact(const proto::BatchView& batch) {
  return proto::validate(batch.bytes(), {proto::BatchOrigin::kLog, true}).has_value();
}

Result<std::vector<AbortedTransaction>> read_aborted_of(const CompactionPlan& plan, int64_t base_offset,
                                                        RoundReport& report) {
  std::string path = plan.path(base_offset, kTransactionIndexSuffix);
  Result<std::vector<AbortedTransaction>> aborted = read_transaction_index(*plan.files, path);
  if (aborted) return aborted;
  if (aborted.error().code != EBADMSG) return report.note_read_error(aborted.error());
  return report.stop_at({UnreadableData::Kind::kTransactionIndex, path, base_offset});
}

Result<std::unique_ptr<SourceReader>> SourceReader::open(const CompactionPlan& plan,
                                                         const CompactionPlan::Source& source, RoundReport& report) {
  Result<OpenFile> file = OpenFile::open(*plan.files, plan.path(source.base_offset, kLogSuffix), OpenMode::kRead);
  if (!file) return report.note_read_error(file.error());
  return std::make_unique<SourceReader>(plan, source, report, std::move(*file));
}

SourceReader::SourceReader(const CompactionPlan& plan, const CompactionPlan::Source& source, RoundReport& report,
                           OpenFile file)
    : source_(source),
      report_(report),
      path_(plan.path(source.base_offset, kLogSuffix)),
      file_(std::move(file)),
      batches_(*plan.files, file_.fd(), 0, source.size),
      next_offset_(source.base_offset) {}

Result<std::optional<proto::BatchView>> SourceReader::next() {
  ReadStep step = batches_.next();
  if (step == ReadStep::kEnd) return std::nullopt;
  if (step == ReadStep::kFailed) report_.failed_read_offset = next_offset_;
  if (step == ReadStep::kFailed && batches_.error().code != EBADMSG) return report_.note_read_error(batches_.error());
  if (step == ReadStep::kBatch) {
    proto::BatchView batch(batches_.batch());
    int64_t base = batch.base_offset();
    int64_t delta = batch.last_offset_delta();
    if (base >= next_offset_ && base < source_.end && delta >= 0 && delta < source_.end - base) {
      next_offset_ = batch.next_offset();
      read_to_ += batch.size();
      report_.bytes_moved += batch.size();
      return batch;
    }
  }
  return report_.stop_at({UnreadableData::Kind::kBadFraming, path_, next_offset_});
}

}  // namespace pelton::storage
