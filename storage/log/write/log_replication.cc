// The append path of a follower, which takes a leader's batches as they are.
#include <algorithm>
#include <limits>
#include <optional>

#include "storage/format/placeholders.h"
#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

// The CRC does not cover the base offset. This limit keeps all arithmetic on offsets from overflowing.
constexpr int64_t kMaxReplicatedOffset = std::numeric_limits<int64_t>::max() - (int64_t{1} << 32);

proto::ErrorCode append_replicated_batch(Log::Parts& log, const proto::BatchView& batch, int64_t now_ms, bool historic,
                                         int64_t leader_idle_offset) {
  if (!proto::validate(batch.bytes(), {.origin = proto::BatchOrigin::kLog}) || batch.base_offset() < 0 ||
      batch.base_offset() > kMaxReplicatedOffset) {
    return proto::ErrorCode::kCorruptMessage;
  }
  const int64_t gap = batch.base_offset() - log.offsets.next();
  if (gap < 0) return proto::ErrorCode::kOffsetOutOfRange;
  if (gap > kMaxGapInSegment) {
    if (!log.may_roll()) return proto::ErrorCode::kKafkaStorageError;
    log.epochs.note_gap(log.offsets.next());
    log.offsets.assign_below(batch.base_offset());
    log.start_roll();
  } else if (gap + batch.last_offset_delta() > std::numeric_limits<int32_t>::max()) {
    return proto::ErrorCode::kCorruptMessage;
  }
  const bool is_marker = is_gap_marker(batch);
  if (is_marker) {
    if (!log.may_roll()) return proto::ErrorCode::kKafkaStorageError;
    if (log.newest_segment().size() > 0) log.start_roll();
    // A repair replaces the segment, so no journal entry may name it.
    log.sync.journal().direct_until = batch.next_offset();
  }
  // This replica may have led without a record. The epoch before that one then continues, and keeps its start.
  if (batch.partition_leader_epoch() < log.epochs.history().latest()) log.epochs.drop_empty_from(log.offsets.next());
  if (gap > 0) {
    log.epochs.note_gap(log.offsets.next());
    // A journal entry has consecutive offsets that continue the segment.
    log.sync.journal().direct_until = batch.next_offset();
  }
  if (historic) log.producers.raise_idle_offset(std::min(batch.next_offset(), leader_idle_offset));
  const proto::ErrorCode error = log.queue_batch(batch, AppendOrigin::kClient, now_ms, historic);
  if (error != proto::ErrorCode::kNone) log.producers.lower_idle_offset(log.offsets.next());
  if (is_marker && error == proto::ErrorCode::kNone) log.start_roll();
  return error;
}

}  // namespace

ReplicatedAppend Log::append_replicated(Bytes batches, int32_t max_leader_epoch, int64_t now_ms,
                                        int64_t leader_high_watermark, int64_t leader_idle_offset) {
  ReplicatedAppend result;
  if (!parts_->begin_append()) return {.error = proto::ErrorCode::kKafkaStorageError};
  parts_->epochs.follow();
  parts_->sync.journal().load.has_bulk = true;
  proto::BatchIterator each(batches);
  while (const std::optional<proto::BatchView> batch = each.next()) {
    if (batch->partition_leader_epoch() > max_leader_epoch) return result;
    const bool is_marker = is_gap_marker(*batch);
    if (result.ends_in_gap && !is_marker) return result;
    const bool historic = batch->base_offset() < leader_high_watermark;
    result.error = append_replicated_batch(*parts_, *batch, now_ms, historic, leader_idle_offset);
    if (result.error != proto::ErrorCode::kNone) return result;
    result.bytes = each.position();
    result.ends_in_gap = is_marker;
  }
  if (each.error()) {
    const bool old_format = each.error() == proto::BatchError::kOldMagic;
    result.error = old_format ? proto::ErrorCode::kUnsupportedForMessageFormat : proto::ErrorCode::kCorruptMessage;
  }
  return result;
}

// The epoch of a deleted last batch is still known: its entry has moved to the log start.
int32_t Log::latest_epoch() const {
  return parts_->epochs.history().epoch_of(std::max(parts_->offsets.next() - 1, parts_->offsets.start()));
}

}  // namespace pelton::storage
