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

}  // namespace

LogReplay::Step LogReplay::step(size_t& budget) {
  if (next_ >= log_.next_offset()) return Step::kEnd;
  budget_ = budget;
  int64_t before = next_;
  Status read = log_.read(next_, *this);
  budget = budget_;
  if (!read) {
    failure_ = fmt::format("reading at offset {}: {}", next_, to_string(read.error()));
    return Step::kFailed;
  }
  // Offsets at the end may have no batch (compaction): nothing read means nothing is left.
  return next_ == before || next_ >= log_.next_offset() ? Step::kEnd : Step::kMore;
}

bool LogReplay::visit(Bytes batch) {
  replay_batch(batch);
  budget_ -= std::min(budget_, batch.size());
  return budget_ > 0;
}

void LogReplay::replay_batch(Bytes bytes) {
  auto batch = proto::validate(bytes, {.origin = proto::BatchOrigin::kLog});
  if (!batch) {
    pass_over(next_, proto::to_string(batch.error()));
    // Its header may say anything: on behind it, but never behind the log's end, and never nowhere.
    int64_t behind = proto::BatchView(bytes).next_offset();
    next_ = behind > next_ && behind <= log_.next_offset() ? behind : next_ + 1;
    return;
  }
  if (batch->control()) {
    replay_control(*batch);
  } else {
    replay_records(*batch);
  }
  next_ = std::max(next_, batch->next_offset());
}

void LogReplay::replay_records(const proto::BatchView& batch) {
  Bytes records = batch.records_bytes();
  if (batch.codec() != proto::Codec::kNone) {
    plain_.clear();
    auto plain = proto::decompress(batch.codec(), records, kMaxPlainBytes, plain_);
    if (!plain) return pass_over(batch.base_offset(), proto::to_string(plain.error()));
    records = plain_;
  }
  proto::RecordIterator iterator(records, batch.count());
  proto::RecordView record;
  while (iterator.next(record)) {
    int64_t offset = batch.offset_of(record);
    if (offset < next_) continue;
    if (!record.key) {
      pass_over(offset, "the record has no key");
      continue;
    }
    ReplayedRecord replayed{.offset = offset, .key = *record.key, .value = record.value};
    if (batch.transactional()) replayed.producer_id = batch.producer_id();
    if (!machine_.replay(replayed)) pass_over(offset, "the record's key or value cannot be decoded");
  }
  if (auto status = iterator.status(); !status)
    pass_over(batch.base_offset(), proto::to_string(status.error()));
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
