#include "broker/control/cluster/observed_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

// An idle controller writes two NoOpRecords per second.
bool changes_metadata(const proto::BatchView& batch) {
  if (batch.control()) return false;
  proto::RecordIterator records = batch.records();
  for (proto::RecordView record; records.next(record);) {
    const auto frame = read_metadata_frame(record.value.value_or(Bytes()));
    if (!frame || std::cmp_not_equal(frame->type, proto::NoOpRecord::kRecordType)) return true;
  }
  return false;
}

}  // namespace

ObservedLog::ObservedLog(MakeState make_state, int32_t self, OnChange on_change)
    : make_state_(std::move(make_state)), self_(self), on_change_(std::move(on_change)), state_(make_state_()) {}

ObservedLog::Outcome ObservedLog::hold(proto::BatchIterator& batches) {
  while (auto found = batches.next()) {
    auto batch = proto::validate(found->bytes(), {.origin = proto::BatchOrigin::kLog, .check_crc = true});
    if (!batch) return std::unexpected(std::string(proto::to_string(batch.error())));
    SnapshotName last = fetch_position();
    if (!download_ && (batch->base_offset() != last.end_offset || batch->partition_leader_epoch() < last.epoch)) {
      return std::unexpected(fmt::format("the batch at offset {} in epoch {} does not continue offset {} in epoch {}",
                                         batch->base_offset(), batch->partition_leader_epoch(), last.end_offset,
                                         last.epoch));
    }
    if (held_bytes_ >= kMaxHeldBytes) return std::unexpected("too many records are not committed");
    Bytes bytes = batch->bytes().first(batch->size());
    held_.push_back({{bytes.begin(), bytes.end()}, {batch->next_offset(), batch->partition_leader_epoch()}});
    held_bytes_ += bytes.size();
  }
  if (auto error = batches.error()) return std::unexpected(std::string(proto::to_string(*error)));
  return {};
}

ObservedLog::Outcome ObservedLog::append(Bytes records, int64_t high_watermark) {
  proto::BatchIterator batches(records);
  Outcome held = hold(batches);
  // The high watermark vouches only for the batches that its sender has confirmed or sent.
  committed_end_ = std::min(high_watermark, fetch_position().end_offset);
  if (held && batches.partial() && batches.position() == 0) return std::unexpected("the first batch is incomplete");
  return held;
}

void ObservedLog::roll_back() {
  CHECK(!open_);
  held_.clear();
  held_bytes_ = 0;
  download_.reset();
}

void ObservedLog::begin_snapshot(SnapshotName id) {
  roll_back();
  download_ = std::make_unique<Download>();
  download_->id = id;
  download_->state = make_state_();
}

ObservedLog::Outcome ObservedLog::append_snapshot(Bytes piece, int64_t size) {
  Download& download = *download_;
  std::vector<uint8_t>& buffer = download.partial_batch;
  download.position += static_cast<int64_t>(piece.size());
  if (piece.empty() || download.position > size) return std::unexpected("a piece does not fit the snapshot's size");
  if (buffer.size() >= kMaxHeldBytes) return std::unexpected("a batch of the snapshot is too large");
  buffer.insert(buffer.end(), piece.begin(), piece.end());
  proto::BatchIterator batches(buffer);
  if (Outcome held = hold(batches); !held) return held;
  buffer.erase(buffer.begin(), buffer.begin() + static_cast<std::ptrdiff_t>(batches.position()));
  if (download.position < size) return {};
  if (!buffer.empty()) return std::unexpected("the snapshot ends inside a batch");
  download.complete = true;
  return {};
}

Result<bool, std::string> ObservedLog::apply_some(size_t limit) {
  CatalogReplay& target = download_ ? *download_->state : *state_;
  int64_t end = download_ ? std::numeric_limits<int64_t>::max() : committed_end_;
  while (!held_.empty() && held_.front().end.end_offset <= end) {
    if (limit == 0) return false;
    if (!open_) {
      auto opened = target.open_batch(held_.front().bytes);
      if (!opened) return std::unexpected(opened.error());
      open_.emplace(*opened);
    }
    // The records are applied one by one, because a batch can contain both a fencing and its end.
    if (!download_) note_fencing();
    --limit;
    auto complete = target.apply_some(*open_, 1);
    if (!complete) return complete;
    if (!*complete) continue;
    open_.reset();
    if (!download_) note_applied(held_.front());
    held_bytes_ -= held_.front().bytes.size();
    held_.pop_front();
  }
  if (!download_ || !download_->complete) return true;
  if (Outcome installed = install_snapshot(); !installed) return std::unexpected(installed.error());
  return true;
}

void ObservedLog::note_applied(const Batch& batch) {
  applied_ = batch.end;
  const proto::BatchView view(batch.bytes);
  if (on_change_ && changes_metadata(view)) on_change_(batch.bytes, {applied_.end_offset, applied_.epoch, view.crc()});
}

void ObservedLog::note_fencing() {
  const BrokerRegistration* own = state_->broker(self_);
  if (own == nullptr || own->fenced) fenced_end_ = held_.front().end.end_offset;
}

ObservedLog::Outcome ObservedLog::install_snapshot() {
  if (Outcome complete = download_->state->check_complete(); !complete) return complete;
  state_ = std::move(download_->state);
  applied_ = download_->id;
  fenced_end_ = applied_.end_offset;
  state_->set_end_offset(applied_.end_offset);
  download_.reset();
  if (on_change_) on_change_({}, {.end_offset = applied_.end_offset, .epoch = applied_.epoch});
  return {};
}

}  // namespace pelton::broker
