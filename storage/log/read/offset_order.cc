#include "storage/log/read/offset_order.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>

#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

// Returns whether a batch of the segment reaches `offset`. The batch after that one is checked too.
Result<bool> check_segment_order(Log::Parts& log, size_t index, int64_t offset) {
  Segment& segment = log.segments[index];
  uint64_t position = 0;
  if (offset > segment.base_offset()) {
    const Result<OffsetIndexEntry> entry = segment.offset_index().lookup(segment.path(kOffsetIndexSuffix), offset - 1);
    if (!entry && entry.error().code != EBADMSG) return std::unexpected(entry.error());
    if (entry) position = entry->position;
  }
  const Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  const int64_t end = log.segments.end_of(index, log.offsets.written_end().offset);
  HeaderReader headers(log.files, *file, position, segment.written());
  int reached = 0;
  for (int64_t next = segment.base_offset(); reached < 2;) {
    const ReadStep step = headers.next();
    if (step == ReadStep::kFailed) return std::unexpected(headers.error());
    if (step != ReadStep::kBatch) break;
    // A survey that has blamed this batch has cleared the one before it.
    if (reached > 0 && segment.damage_begins_at(headers.position())) break;
    const proto::BatchView batch = headers.header();
    if (batch.base_offset() < next || batch.base_offset() >= end || batch.last_offset() >= end)
      return sys_error(EBADMSG);
    next = batch.next_offset();
    // A lowered last offset delta looks like a gap, but leaves the batch with more records than offsets.
    if (next <= offset && offset - batch.base_offset() < batch.count()) return sys_error(EBADMSG);
    if (next > offset) ++reached;
  }
  return reached > 0;
}

}  // namespace

Status check_order_around(Log::Parts& log, int64_t offset) {
  for (size_t i = log.segments.index_of(offset); i < log.segments.size(); ++i) {
    if (log.segments[i].written() == 0) continue;
    const Result<bool> reached = check_segment_order(log, i, offset);
    if (!reached) return LogReader(log).suspect(log.segments[i], offset, reached.error());
    if (*reached) break;
  }
  return {};
}

bool needs_order_check(Log::Parts& log, int64_t offset) {
  if (!log.config.replicated || offset >= log.offsets.written_end().offset) return false;
  // The places of recent batches come from memory.
  const auto holds_offset = [offset](const SegmentList::RecentBatch& batch) {
    return batch.segment_base >= 0 && batch.place.base_offset <= offset && offset <= batch.place.last_offset;
  };
  return std::ranges::none_of(log.segments.recent_batches(), holds_offset) &&
         log.segments.holding(offset).damage.empty();
}

}  // namespace pelton::storage
