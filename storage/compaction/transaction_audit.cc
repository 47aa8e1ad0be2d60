#include "storage/compaction/transaction_audit.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace pelton::storage {

TransactionAudit::TransactionAudit(const CompactionPlan& plan, const CleanedTransactions& indexed, RoundReport& report)
    : plan_(plan), indexed_(indexed), report_(report), sources_(plan.segments) {
  sources_.insert(sources_.end(), plan.later_segments.begin(), plan.later_segments.end());
  // Earlier rounds have removed the aborted records of the clean part, so only an index entry can do harm there.
  int64_t from = std::min(plan.dirty_from, indexed.first_aborted_offset());
  while (at_ < sources_.size() && sources_[at_].end <= from) ++at_;
}

Result<bool> TransactionAudit::run() {
  uint64_t step_end = report_.bytes_moved + kCompactionStepBytes;
  // The later segments are read only as far as the markers of the transactions that begin before them.
  while (at_ < sources_.size() && (at_ < plan_.segments.size() || !open_.empty())) {
    if (report_.bytes_moved >= step_end) return false;
    if (Status read = read_next(); !read) return std::unexpected(read.error());
  }
  for (const auto& [producer, claims] : open_) {
    if (claims.aborted >= 0) return std::unexpected(contradiction(claims.aborted).error());
  }
  return true;
}

Status TransactionAudit::read_next() {
  if (!reader_) {
    auto opened = SourceReader::open(plan_, sources_[at_], report_);
    if (!opened && opened.error().code != ENOENT) return std::unexpected(opened.error());
    if (!opened) {
      open_.clear();  // Retention has deleted this segment and all before it.
      ++at_;
      return {};
    }
    reader_ = std::move(*opened);
  }
  Result<std::optional<proto::BatchView>> batch = reader_->next();
  if (!batch) return std::unexpected(batch.error());
  if (*batch) return check(**batch);
  reader_.reset();
  ++at_;
  return {};
}

Status TransactionAudit::check(const proto::BatchView& batch) {
  if (!batch.transactional() || batch.count() == 0) return {};
  if (!is_intact(batch)) {
    // A damaged marker may have ended the producer's transaction, with an outcome that only the index still knows.
    report_.note_unreadable({UnreadableData::Kind::kCorruptBatch, reader_->path(), batch.base_offset()});
    if (batch.control()) open_.erase(batch.producer_id());
    return {};
  }
  if (!batch.control()) {
    if (batch.base_offset() >= plan_.end) return {};
    Claims& claims = open_[batch.producer_id()];
    int64_t& first = indexed_.is_aborted(batch) ? claims.aborted : claims.committed;
    if (first < 0) first = batch.base_offset();
    return {};
  }
  std::optional<proto::ControlType> type = marker_type(batch);
  if (!type) return {};
  auto ended = open_.extract(batch.producer_id());
  if (ended.empty()) return {};
  int64_t wrong = *type == proto::ControlType::kAbort ? ended.mapped().committed : ended.mapped().aborted;
  return wrong < 0 ? Status() : contradiction(wrong);
}

// An abort is listed in the index of the segment that holds its marker, which is the segment being read.
Status TransactionAudit::contradiction(int64_t offset) {
  int64_t base_offset = sources_[std::min(at_, sources_.size() - 1)].base_offset;
  return report_.stop_at(
      {UnreadableData::Kind::kTransactionIndex, plan_.path(base_offset, kTransactionIndexSuffix), offset});
}

}  // namespace pelton::storage
