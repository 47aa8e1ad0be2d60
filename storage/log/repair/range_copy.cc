#include "storage/log/repair/range_copy.h"

#include <algorithm>
#include <cstddef>

#include "storage/format/placeholders.h"

namespace pelton::storage {

CopyProgress RangeCopy::take(Bytes records, const LeaderEpochs& epochs) {
  CopyProgress progress = CopyProgress::kLacks;
  proto::BatchIterator batches(records);
  while (const std::optional<proto::BatchView> batch = batches.next()) {
    // The other copy may be damaged too, and only the next batch reveals a wrong base offset.
    const Bytes rest = records.subspan(batches.position());
    const bool overlaps = rest.size() >= proto::kBatchMagicEnd && proto::peek_batch_size(rest) &&
                          load_be<int64_t>(rest.data()) <= batch->last_offset();
    const bool valid = !overlaps && proto::validate(batch->bytes(), {.origin = proto::BatchOrigin::kLog});
    progress = valid ? take_batch(*batch, epochs) : CopyProgress::kLacks;
    if (progress == CopyProgress::kMore && next_offset_ >= target_.offsets.end && !may_diverge_) progress = at_end();
    if (progress != CopyProgress::kMore) break;
  }
  complete_ = progress == CopyProgress::kComplete;
  resume_offset_ = progress == CopyProgress::kLacks ? find_resume_offset(records) : std::nullopt;
  return progress;
}

std::optional<int64_t> RangeCopy::find_resume_offset(Bytes records) const {
  int64_t resume = next_offset_;
  proto::BatchIterator batches(records);
  while (const std::optional<proto::BatchView> batch = batches.next()) {
    if (batch->base_offset() >= target_.offsets.end) return std::nullopt;
    if (!proto::validate(batch->bytes(), {.origin = proto::BatchOrigin::kLog})) break;
    if (batch->next_offset() <= resume) continue;
    resume = std::max(resume, batch->count() == 0 ? batch->next_offset() : batch->base_offset());
    if (batch->count() > 0) break;
  }
  return resume > next_offset_ && resume < target_.offsets.end ? std::optional(resume) : std::nullopt;
}

void RangeCopy::give_up(int64_t end, const LeaderEpochs& epochs) {
  if (size_ == 0) first_offset_ = next_offset_;
  if (!target_.lost_bytes) end = std::min(end, next_offset_ + kMaxPlaceholderOffsets);
  const size_t before = batches_.size();
  append_placeholders(next_offset_, end, epochs, batches_);
  size_ += batches_.size() - before;
  next_offset_ = end;
  complete_ = !target_.lost_bytes || end == target_.offsets.end;
}

CopyProgress RangeCopy::take_batch(const proto::BatchView& batch, const LeaderEpochs& epochs) {
  using enum CopyProgress;
  if (batch.partition_leader_epoch() == epochs.epoch_of(target_.offsets.end)) may_diverge_ = false;
  if (batch.base_offset() >= target_.offsets.end) return may_diverge_ ? kDiffers : at_end();
  if (batch.last_offset() < next_offset_) return kLacks;
  const bool may_skip = target_.may_skip && size_ == 0;
  if (is_gap_marker(batch) || (batch.count() == 0 && !target_.lost_bytes && !target_.compacted)) {
    if (!may_skip || batch.next_offset() >= target_.offsets.end) return kLacks;
    next_offset_ = batch.next_offset();
    return kMore;
  }
  const int64_t min_base = size_ == 0 ? target_.min_base_offset : next_offset_;
  if (batch.base_offset() < min_base || batch.next_offset() > target_.offsets.end) return mismatch();
  if (!take_epoch(batch, epochs)) return kDiffers;

  const bool skips = batch.base_offset() > next_offset_;
  const bool dense = !skips && batch.count() == int64_t{batch.last_offset_delta()} + 1;
  if (target_.lost_bytes) {
    dense_ = dense_ && dense;
    if (needs_same_size() && size_ + batch.size() > *target_.lost_bytes) return mismatch();
  } else if (target_.compacted ? !dense || !target_.dense_after : skips && !may_skip) {
    return mismatch();
  } else if (size_ > 0 &&
             (size_ + batch.size() > target_.segment_bytes || batch.last_offset() - first_offset_ > INT32_MAX)) {
    return may_diverge_ ? kDiffers : kComplete;
  }
  if (size_ + batch.size() > INT32_MAX) return kDiffers;
  if (size_ == 0) first_offset_ = batch.base_offset();
  batches_.insert(batches_.end(), batch.bytes().begin(), batch.bytes().end());
  size_ += batch.size();
  next_offset_ = batch.next_offset();
  return kMore;
}

// A load without a current checkpoint cannot see the epochs that begin in the range, and lists the next one at its end.
// A replica with a batch of that epoch has the same records as this log up to there, because one leader supplied both.
bool RangeCopy::take_epoch(const proto::BatchView& batch, const LeaderEpochs& epochs) {
  const int32_t epoch = batch.partition_leader_epoch();
  if (epoch < 0) return true;
  if (epoch == epoch_to_stamp(epochs, batch.last_offset())) {
    // Epoch 0 also matches before the first listed epoch.
    adds_epochs_ = adds_epochs_ || epochs.epoch_of(batch.last_offset()) < 0;
    return true;
  }
  const int32_t after = epochs.epoch_of(target_.offsets.end);
  if (epoch <= epochs.epoch_of(target_.offsets.end - 1) || epoch > after) return false;
  adds_epochs_ = true;
  may_diverge_ = epoch < after;
  return true;
}

CopyProgress RangeCopy::at_end() const {
  const bool reaches_end = next_offset_ == target_.offsets.end;
  if (target_.ends_segment && !reaches_end) return mismatch();
  return (reaches_end && !needs_same_size()) || size_ == target_.lost_bytes ? CopyProgress::kComplete : mismatch();
}

CopyProgress RangeCopy::mismatch() const { return target_.compacted ? CopyProgress::kDiffers : CopyProgress::kLacks; }

void RangeCopy::end_source() {
  if (!complete_ && (size_ == 0 || needs_same_size() || may_diverge_)) *this = RangeCopy(target_);
}

}  // namespace pelton::storage
