#include "broker/coordinator/runtime/log_replay.h"

#include <fmt/format.h>

#include <algorithm>

#include "proto/compression/compression.h"
#include "proto/records/batch.h"
#include "proto/records/batch_builder.h"

namespace pelton::broker::coordinator {
namespace {

// Far more than the largest batch these topics take; a bound for damaged or hostile files.
constexpr size_t kMaxPlainBytes = size_t{256} << 20;
constexpr size_t kReplayedBytesPerUnit = 64;

}  // namespace

LogReplay::Step LogReplay::step(size_t max_bytes, WorkStep* work) {
  if (!has_slice()) {
    if (next_ >= log_.next_offset()) return Step::kEnd;
    read_slice(max_bytes);
  }
  while (has_slice()) {
    if (work != nullptr && work->must_yield()) return Step::kMore;
    const size_t bytes = records_ ? replay_record() : open_batch();
    if (work != nullptr) work->add_cost(bytes / kReplayedBytesPerUnit);
  }
  if (!read_status_) {
    failure_ = fmt::format("reading at offset {}: {}", next_, to_string(read_status_.error()));
    return Step::kFailed;
  }
  // Offsets at the end may have no batch (compaction): nothing read means nothing is left.
  return next_ == slice_offset_ || next_ >= log_.next_offset() ? Step::kEnd : Step::kMore;
}

void LogReplay::read_slice(size_t max_bytes) {
  slice_offset_ = next_;
  max_slice_bytes_ = max_bytes;
  slice_.clear();
  batch_ends_.clear();
  next_batch_ = 0;
  read_status_ = log_.read(next_, *this);
}

bool LogReplay::visit(Bytes batch) {
  slice_.insert(slice_.end(), batch.begin(), batch.end());
  batch_ends_.push_back(slice_.size());
  return slice_.size() < max_slice_bytes_;
}

size_t LogReplay::open_batch() {
  const size_t begin = next_batch_ == 0 ? 0 : batch_ends_[next_batch_ - 1];
  const Bytes bytes = Bytes(slice_).subspan(begin, batch_ends_[next_batch_++] - begin);
  auto batch = proto::validate(bytes, {.origin = proto::BatchOrigin::kLog});
  if (!batch) {
    pass_over(next_, proto::to_string(batch.error()));
    // Its header may say anything: on behind it, but never behind the log's end, and never nowhere.
    int64_t behind = proto::BatchView(bytes).next_offset();
    next_ = behind > next_ && behind <= log_.next_offset() ? behind : next_ + 1;
    return bytes.size();
  }
  batch_.emplace(*batch);
  if (batch->control()) {
    replay_control(*batch_);
  } else if (batch->codec() == proto::Codec::kNone) {
    records_.emplace(batch->records_bytes(), batch->count());
  } else {
    plain_.clear();
    auto plain = proto::decompress(batch->codec(), batch->records_bytes(), kMaxPlainBytes, plain_);
    if (plain) records_.emplace(plain_, batch->count());
    if (!plain) pass_over(batch->base_offset(), proto::to_string(plain.error()));
  }
  if (!records_) close_batch();
  return bytes.size();
}

size_t LogReplay::replay_record() {
  proto::RecordView record;
  if (!records_->next(record)) {
    if (auto status = records_->status(); !status) pass_over(batch_->base_offset(), proto::to_string(status.error()));
    close_batch();
    return 0;
  }
  int64_t offset = batch_->offset_of(record);
  if (offset < next_) return 0;
  if (!record.key) {
    pass_over(offset, "the record has no key");
    return 0;
  }
  ReplayedRecord replayed{.offset = offset, .key = *record.key, .value = record.value};
  if (batch_->transactional()) replayed.producer_id = batch_->producer_id();
  if (!machine_.replay(replayed)) pass_over(offset, "the record's key or value cannot be decoded");
  return record.key->size() + record.value.value_or(Bytes()).size();
}

void LogReplay::close_batch() {
  next_ = std::max(next_, batch_->next_offset());
  records_.reset();
  batch_.reset();
}

void LogReplay::replay_control(const proto::BatchView& batch) {
  if (batch.codec() != proto::Codec::kNone)
    return pass_over(batch.base_offset(), "a compressed control batch");
  proto::RecordIterator iterator = batch.records();
  proto::RecordView record;
  while (iterator.next(record)) {
    auto type = record.key ? proto::control_type(*record.key) : std::nullopt;
    if (!type) {
      pass_over(batch.offset_of(record), "a control record without a type");
      continue;
    }
    bool commit = *type == static_cast<int16_t>(proto::ControlType::kCommit);
    bool abort = *type == static_cast<int16_t>(proto::ControlType::kAbort);
    if (commit || abort) machine_.replay_transaction_end(batch.producer_id(), commit);
  }
  if (!iterator.status()) pass_over(batch.base_offset(), "a corrupt control batch");
}

void LogReplay::pass_over(int64_t offset, std::string_view why) {
  if (passed_over_++ == 0) first_passed_over_ = fmt::format("at offset {}: {}", offset, why);
}

}  // namespace pelton::broker::coordinator
