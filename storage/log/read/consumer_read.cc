// Reads for consumers, several of which fail at a response that has only empty batches, or two of them in a row.
//
// A slice is not parsed, so an ordinary read costs no further I/O. A placeholder at its start shows in its size, and a
// loss has a further placeholder only at a change of the leader epoch, or after kMaxPlaceholderOffsets.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "storage/format/placeholders.h"
#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

// This bounds the segments that one read passes. In a longer loss, a response has only placeholders.
constexpr int kMaxSkippedSegments = 256;

// Returns the offset after the placeholders that begin at `position`, or -1 if there is none.
Result<int64_t> end_of_placeholders(Log::Parts& log, const FileSlice& slice, uint64_t position, int64_t limit) {
  HeaderReader headers(log.files, slice.file, position, slice.pin.segment().written());
  int64_t end = -1;
  ReadStep step = headers.just_next();
  for (; step == ReadStep::kBatch && is_placeholder(headers.header()) && end < limit; step = headers.next()) {
    // No CRC covers a base offset, so a run ends where it does not continue.
    if (end >= 0 && headers.header().base_offset() != end) break;
    end = headers.header().next_offset();
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  return end;
}

// Ends the slice before the first placeholder that begins a leader epoch.
Status end_before_placeholders(Log::Parts& log, FileSlice& slice) {
  const std::vector<LeaderEpochEntry>& epochs = log.epochs.history().entries();
  auto epoch = std::ranges::upper_bound(epochs, slice.first_batch_offset, {}, &LeaderEpochEntry::start_offset);
  if (epoch == epochs.end()) return {};
  Segment& segment = slice.pin.segment();
  const uint64_t end = slice.position + slice.length;
  const auto indexed = segment.offset_index().first_from(segment.path(kOffsetIndexSuffix), end);
  if (!indexed) return std::unexpected(indexed.error());
  for (; epoch != epochs.end() && (!*indexed || epoch->start_offset <= (*indexed)->offset); ++epoch) {
    const Result<std::optional<BatchPlace>> found = segment.locate(epoch->start_offset, segment.written());
    if (!found) return std::unexpected(found.error());
    const BatchPlace place = found->value_or(BatchPlace{.position = end});
    if (place.position >= end) break;
    if (place.size != proto::kBatchHeaderSize || place.position <= slice.position) continue;
    const Result<int64_t> after = end_of_placeholders(log, slice, place.position, 0);
    if (!after) return std::unexpected(after.error());
    if (*after < 0) continue;
    slice.length = static_cast<uint32_t>(place.position - slice.position);
    break;
  }
  return {};
}

}  // namespace

Result<FileSlice, proto::ErrorCode> Log::read_for_consumer(int64_t offset, uint32_t max_bytes, const LogPosition& upper,
                                                           bool first_batch_whole, bool needed, int64_t skip_end) {
  skip_end = std::min(skip_end, upper.offset);
  Result<FileSlice, proto::ErrorCode> slice = read(offset, max_bytes, upper, first_batch_whole, needed);
  for (int i = 0; i < kMaxSkippedSegments && slice && slice->first_batch_bytes == proto::kBatchHeaderSize; ++i) {
    const Result<int64_t> end = end_of_placeholders(*parts_, *slice, slice->position, skip_end);
    if (!end) return LogReader(*parts_).unreadable(end.error());
    if (*end <= offset || *end >= skip_end) break;
    Result<FileSlice, proto::ErrorCode> later = read(*end, max_bytes, upper, first_batch_whole, needed);
    if (later && later->length == 0 && first_batch_whole) break;
    slice = std::move(later);
    offset = *end;
  }
  if (!slice || slice->length == 0) return slice;
  // Other faults are left to the read that reaches them. A lookup that needs the disk is repeated anyway.
  std::ignore = end_before_placeholders(*parts_, *slice);
  return slice;
}

}  // namespace pelton::storage
