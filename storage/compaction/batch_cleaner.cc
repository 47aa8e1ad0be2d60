#include "storage/compaction/batch_cleaner.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "proto/records/batch_builder.h"
#include "proto/records/thinned_batch.h"
#include "storage/compaction/source_reader.h"

namespace pelton::storage {
namespace {

// What a batch may decompress to; one that needs more stays as it is.
constexpr size_t kMostOutput = 128 << 20;

bool leave(const proto::BatchView& batch, std::vector<uint8_t>& out) {
  out.insert(out.end(), batch.bytes().begin(), batch.bytes().end());
  return false;
}

Result<bool> finish(const proto::ThinnedBatch& thinned, std::vector<uint8_t>& out) {
  if (!thinned.finish(out)) return sys_error(ENOMEM);
  return true;
}

}  // namespace

BatchCleaner::BatchCleaner(const CompactionPlan& plan, std::vector<AbortedTransaction> aborted)
    : plan_(plan),
      keys_(plan.max_key_bytes, plan.secret, plan.reserve_key_bytes),
      transactions_(std::move(aborted)),
      clean_end_(plan.end) {}

Result<bool> BatchCleaner::index(const proto::BatchView& batch) {
  if (batch.last_offset() < plan_.dirty_from || batch.control() || !is_intact(batch)) return true;
  if (transactions_.is_aborted(batch)) return true;
  Result<std::optional<Bytes>> records = records_of(batch);
  if (!records) return std::unexpected(records.error());
  if (!*records) return true;
  proto::RecordIterator walk(**records, batch.count());
  for (proto::RecordView record; walk.next(record);) {
    int64_t offset = batch.offset_of(record);
    if (!record.key || offset < plan_.dirty_from || keys_.put(*record.key, offset)) continue;
    // Apache Kafka stores uncompressed records whatever their offsets are.
    clean_end_ = offset <= batch.last_offset() ? offset : std::max(batch.base_offset(), plan_.dirty_from);
    return false;
  }
  return true;
}

Result<std::optional<Bytes>> BatchCleaner::records_of(const proto::BatchView& batch) {
  Bytes records = batch.records_bytes();
  if (batch.codec() != proto::Codec::kNone && batch.count() > 0) {
    plain_.clear();
    auto done = proto::decompress(batch.codec(), records, kMostOutput, plain_);
    if (!done && done.error() == proto::CompressionError::kOutOfMemory) return sys_error(ENOMEM);
    if (!done) return std::nullopt;
    records = plain_;
  }
  proto::RecordIterator walk(records, batch.count());
  for (proto::RecordView record; walk.next(record);) {}
  if (!walk.status()) return std::nullopt;
  return records;
}

Result<bool> BatchCleaner::clean(const proto::BatchView& batch, bool last, std::vector<uint8_t>& out) {
  if (!is_intact(batch)) return leave_unreadable(batch, UnreadableData::Kind::kCorruptBatch, out);
  if (batch.control()) return clean_marker(batch, last, out);
  transactions_.pass(batch);
  if (transactions_.is_aborted(batch)) return leave_header(batch, last, out);
  Result<std::optional<Bytes>> records = records_of(batch);
  if (!records) return std::unexpected(records.error());
  if (*records) return clean_records(batch, **records, last, out);
  return leave_unreadable(batch, UnreadableData::Kind::kBadRecords, out);
}

bool BatchCleaner::leave_unreadable(const proto::BatchView& batch, UnreadableData::Kind kind,
                                    std::vector<uint8_t>& out) {
  anything_unknown_ = true;
  unreadable_ = kind;
  if (kind == UnreadableData::Kind::kCorruptBatch) {
    anything_corrupt_ = true;
    // The batch may be a damaged marker, and then only the index still knows the outcome of its transaction.
    if (const AbortedTransaction* aborted = transactions_.aborted_by(batch.base_offset())) aborted_.push_back(*aborted);
  }
  return leave(batch, out);
}

Result<bool> BatchCleaner::clean_records(const proto::BatchView& batch, Bytes records, bool last,
                                         std::vector<uint8_t>& out) {
  int32_t staying = 0;
  bool tombstones = false;
  proto::RecordIterator counted(records, batch.count());
  for (proto::RecordView record; counted.next(record);) {
    if (!stays(batch, record)) continue;
    ++staying;
    tombstones = tombstones || (!record.value && batch.offset_of(record) < clean_end_);
  }
  if (staying == 0) return leave_header(batch, last, out);
  std::optional<int64_t> horizon;
  if (tombstones && !batch.has_delete_horizon()) horizon = new_horizon();
  if (staying == batch.count() && !horizon) return leave(batch, out);
  proto::ThinnedBatch thinned(batch, horizon);
  proto::RecordIterator walk(records, batch.count());
  for (proto::RecordView record; walk.next(record);) {
    if (stays(batch, record)) thinned.keep(record);
  }
  return finish(thinned, out);
}

bool BatchCleaner::stays(const proto::BatchView& batch, const proto::RecordView& record) const {
  int64_t offset = batch.offset_of(record);
  if (offset >= clean_end_) return true;
  if (!record.key || keys_.find(*record.key) > offset) return false;
  return record.value || anything_unknown_ || !is_past_horizon(batch);
}

bool BatchCleaner::is_past_horizon(const proto::BatchView& batch) const {
  return !plan_.keep_deletions && batch.has_delete_horizon() && plan_.now_ms > batch.base_timestamp();
}

int64_t BatchCleaner::new_horizon() const {
  return plan_.now_ms + std::min(plan_.delete_retention_ms, std::numeric_limits<int64_t>::max() - plan_.now_ms);
}

// The index forgets a transaction one round before its marker goes at the earliest: the files are put in place one
// after the other, and a crash may leave either of them as it was.
Result<bool> BatchCleaner::clean_marker(const proto::BatchView& marker, bool last, std::vector<uint8_t>& out) {
  if (marker.count() == 0) return leave_header(marker, last, out);
  if (!marker_type(marker)) return leave(marker, out);
  CleanedTransactions::Ended ended = transactions_.pass_marker(marker);
  // A corrupt batch may belong to any transaction, whatever its header specifies.
  if (ended.has_batches || anything_corrupt_) {
    if (ended.aborted != nullptr) aborted_.push_back(*ended.aborted);
    return leave(marker, out);
  }
  if (!marker.has_delete_horizon()) {
    proto::ThinnedBatch thinned(marker, new_horizon());
    proto::RecordIterator records = marker.records();
    for (proto::RecordView record; records.next(record);) thinned.keep(record);
    return finish(thinned, out);
  }
  if (!is_past_horizon(marker) || ended.aborted != nullptr) {
    leave(marker, out);
    return ended.aborted != nullptr;  // the index changes
  }
  markers_went_ = true;
  return leave_header(marker, last, out);
}

bool BatchCleaner::is_newest_of_producer(const proto::BatchView& batch) const {
  const std::optional<ProducerEntry> producer = plan_.producers.find(batch.producer_id());
  return producer && !producer->empty() && producer->last().last_offset == batch.last_offset();
}

Result<bool> BatchCleaner::leave_header(const proto::BatchView& batch, bool last, std::vector<uint8_t>& out) const {
  bool of_producer = is_newest_of_producer(batch);
  if (!of_producer && !last && !plan_.begins_epoch(batch.base_offset())) return true;
  if (batch.count() == 0 && (of_producer || !batch.has_producer_id())) return leave(batch, out);
  proto::ThinnedBatch thinned(batch, std::nullopt);
  if (!of_producer) thinned.forget_producer();
  return finish(thinned, out);
}

}  // namespace pelton::storage
