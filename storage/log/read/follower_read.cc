// The read path for followers, which can copy a log only if its batches agree with its leader epochs and reach its end.
//
// A follower sends the epoch of its last batch with each fetch, and truncates its log if the leader's epochs contradict
// that. Apache Kafka also refuses a batch without an epoch, and both kinds stop at an epoch above the current one. A
// response with such a batch is therefore a corrected copy. The CRC does not cover the epoch, and no file changes.
#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "storage/format/placeholders.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/read/offset_order.h"

namespace pelton::storage {
namespace {

// This bounds the time for which one read checks headers, and the size of a corrected copy.
constexpr uint32_t kMaxCheckedBytes = uint32_t{4} << 20;

bool needs_correction(const proto::BatchView& batch, const LeaderEpochs& epochs) {
  // A stored gap marker is read only if its gap has been accepted, and then becomes a plain placeholder.
  if (is_gap_marker(batch)) return true;
  const int32_t own = batch.partition_leader_epoch();
  if (is_placeholder(batch) && epochs.epoch_of(batch.base_offset()) != epochs.epoch_of(batch.last_offset()))
    return true;
  if (const int32_t listed = epochs.epoch_of(batch.last_offset()); listed >= 0) return own != listed;
  // The leader reports that any epoch below its first one ends where that one begins.
  return own < 0 || (own > 0 && !epochs.entries().empty() && own >= epochs.entries().front().epoch);
}

// The batches that this process has appended or recovered matched the epochs then. A follower notices later damage,
// unless a batch next to a change of epoch has got its neighbor's. Followers that keep up read after the last change.
bool may_need_correction(const LeaderEpochs& epochs, int64_t offset) {
  return offset < epochs.assigned_from() ||
         (epochs.entries().size() > 1 && offset <= epochs.entries().back().start_offset);
}

Result<bool> needs_correction(Log::Parts& log, const FileSlice& slice) {
  HeaderReader headers(log.files, slice.file, slice.position, slice.position + slice.length);
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    if (needs_correction(headers.header(), log.epochs.history())) return true;
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  return false;
}

// Returns the whole batches of the slice, which was read for `offset`, with the leader epochs of the log.
Result<std::vector<uint8_t>> corrected_batches(Log::Parts& log, const FileSlice& slice, int64_t offset) {
  std::vector<uint8_t> out;
  BatchReader batches(log.files, slice.file, slice.position, slice.position + slice.length);
  ReadStep step = batches.next();
  for (; step == ReadStep::kBatch; step = batches.next()) {
    const proto::BatchView batch(batches.batch());
    if (needs_correction(batch, log.epochs.history())) {
      if (is_placeholder(batch) && batch.base_offset() >= 0 &&
          batch.next_offset() <= log.offsets.written_end().offset) {
        // The follower may have received the placeholders for the earlier epochs, or have some records of a gap.
        const bool resumes = out.empty() && (is_gap_marker(batch) || log.epochs.history().epoch_of(offset - 1) !=
                                                                         log.epochs.history().epoch_of(offset));
        append_placeholders(resumes ? offset : batch.base_offset(), batch.next_offset(), log.epochs.history(), out);
        continue;
      }
      proto::set_partition_leader_epoch(batches.batch(), epoch_to_stamp(log.epochs.history(), batch.last_offset()));
    }
    out.insert(out.end(), batch.bytes().begin(), batch.bytes().end());
  }
  if (step == ReadStep::kFailed) return std::unexpected(batches.error());
  if (out.empty()) return sys_error(EBADMSG);
  return out;
}

// `batches` is not empty. The slice has no file, and keeps `place` only for counting the bytes that follow it.
FileSlice slice_in_memory(const std::vector<uint8_t>& batches, const LogPosition& place) {
  auto bytes = std::make_unique_for_overwrite<uint8_t[]>(batches.size());
  std::ranges::copy(batches, bytes.get());
  const proto::BatchView first(batches);
  FileSlice slice;
  slice.segment_base = place.segment_base;
  slice.position = place.position;
  slice.length = static_cast<uint32_t>(batches.size());
  slice.first_batch_bytes = static_cast<uint32_t>(first.size());
  slice.first_batch_offset = first.base_offset();
  slice.copy = SliceCopy(bytes.release());
  return slice;
}

// A reader advances only by batches, so it would never reach the end of a log whose last offsets are lost.
Result<FileSlice> fill_gap_at_end(Log::Parts& log, int64_t offset, int64_t end) {
  const Result<LogReader::Found> found = LogReader(log).find_batch(offset);
  if (!found) return std::unexpected(found.error());
  if (found->segment != nullptr) return FileSlice();
  std::vector<uint8_t> placeholders;
  append_placeholders(offset, offset + std::min(end - offset, kMaxPlaceholderOffsets), log.epochs.history(),
                      placeholders);
  return slice_in_memory(placeholders, log.offsets.written_end());
}

// Returns the markers for the rest of a gap, as far as they fit into `max_bytes`, but at least one.
FileSlice mark_gap(Log::Parts& log, const OffsetRange& rest, uint32_t max_bytes) {
  std::vector<uint8_t> markers;
  append_placeholders(rest.begin, std::min(rest.end, rest.begin + kMaxPlaceholderOffsets), log.epochs.history(),
                      markers, PlaceholderKind::kGapMarker);
  markers.resize(
      std::min(markers.size(), std::max<size_t>(max_bytes / proto::kBatchHeaderSize, 1) * proto::kBatchHeaderSize));
  return slice_in_memory(markers, {rest.end, rest.end, 0});
}

// Returns whether a survey has shown that this replica will never be able to read the range.
bool is_lost(const Log::Parts& log, const OffsetRange& range) {
  if (!log.access.may(Activity::kRead)) return false;
  return std::ranges::any_of(log.segments.holding(range.begin).damage, [&](const DamagedSpan& span) {
    return span.first_offset <= range.begin && span.end_offset == range.end && !span.may_be_intact &&
           span.corrected_front.empty();
  });
}

Result<FileSlice> correct_slice(Log::Parts& log, FileSlice slice, int64_t offset) {
  const Result<bool> needed = needs_correction(log, slice);
  if (!needed) return std::unexpected(needed.error());
  if (!*needed) return slice;
  const Result<std::vector<uint8_t>> batches = corrected_batches(log, slice, offset);
  if (!batches) return std::unexpected(batches.error());
  return slice_in_memory(*batches, {offset, slice.segment_base, slice.position});
}

}  // namespace

std::optional<FileSlice> Log::mark_lacking(int64_t offset, uint32_t max_bytes) {
  // OFFSET_OUT_OF_RANGE would hide that this log may have the later records of the reader's range.
  if (offset >= 0 && offset < log_start_offset()) return mark_gap(*parts_, {offset, log_start_offset()}, max_bytes);
  const std::optional<OffsetRange> gap = findings().gap_from(offset);
  if (!gap || offset < gap->begin) return std::nullopt;
  return mark_gap(*parts_, {offset, gap->end}, max_bytes);
}

std::optional<FileSlice> Log::cover_gap_at_end(int64_t offset, const LogPosition& upper) {
  const int64_t end = std::min(upper.offset, written_end().offset);
  if (offset >= end || findings().missing_from(offset) || findings().damage_from(offset)) return std::nullopt;
  Result<FileSlice> slice = fill_gap_at_end(*parts_, offset, end);
  // A removed file or a batch with damaged offsets looks like a gap, but its records can still be restored.
  if (!slice || slice->length == 0 || !check_order_around(*parts_, offset)) return std::nullopt;
  return std::move(*slice);
}

Result<FileSlice, proto::ErrorCode> Log::read_for_follower(int64_t offset, uint32_t max_bytes, bool first_batch_whole,
                                                           bool needed) {
  Parts& log = *parts_;
  const bool unchecked = may_need_correction(log.epochs.history(), offset);
  // Apache Kafka's followers refuse more than segment.bytes at once, and a segment may be older than that limit.
  max_bytes = static_cast<uint32_t>(std::min<int64_t>(max_bytes, log.config.segment_bytes));
  if (unchecked) max_bytes = std::min(max_bytes, kMaxCheckedBytes);
  const bool has_room = first_batch_whole || max_bytes >= proto::kBatchHeaderSize;
  if (const std::optional<OffsetRange> bad = findings().damage_from(offset);
      bad && bad->begin <= offset && is_lost(log, *bad)) {
    return has_room ? mark_gap(log, {offset, bad->end}, max_bytes) : FileSlice();
  }
  Result<FileSlice, proto::ErrorCode> read =
      LogReader(log).read(offset, max_bytes, log.offsets.written_end(), first_batch_whole, needed);
  if (!read) return read;
  if (const std::optional<OffsetRange> gap = findings().missing_from(offset); gap && gap->begin <= offset) {
    return has_room ? mark_gap(log, {offset, gap->end}, max_bytes) : FileSlice();
  }
  const bool may_be_gap = read->length == 0 && has_room && offset < log.offsets.written_end().offset;
  if (may_be_gap || (read->length > 0 && read->first_batch_offset != offset)) {
    if (const Status order = check_order_around(log, offset); !order) return LogReader(log).unreadable(order.error());
  }
  if (!may_be_gap && (read->length == 0 || !unchecked)) return read;
  Result<FileSlice> slice = may_be_gap ? fill_gap_at_end(log, offset, log.offsets.written_end().offset)
                                       : correct_slice(log, std::move(*read), offset);
  if (!slice) return LogReader(log).unreadable(log.segments.holding(offset), slice.error());
  return std::move(*slice);
}

}  // namespace pelton::storage
