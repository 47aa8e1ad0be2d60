// LogReader: from an offset to bytes of a file.
#include <algorithm>

#include "storage/log/core/log_parts.h"
#include "storage/log/read/offset_order.h"
#include "storage/log/read/read_check.h"
#include "storage/log/replay/transaction_check.h"
#include "storage/segment/read_windows.h"

namespace pelton::storage {

using proto::ErrorCode;

std::unexpected<ErrorCode> LogReader::unreadable(SysError error) {
  // Another replica may be able to serve what this one cannot.
  const bool is_local = log_.config.replicated && is_transient(error);
  if (is_local || says_disk_failed(error)) log_.observer.on_read_failed(error);
  return std::unexpected(ErrorCode::kKafkaStorageError);
}

std::unexpected<ErrorCode> LogReader::unreadable(const Segment& segment, SysError error) {
  return unreadable(suspect(segment, segment.base_offset(), error).error());
}

// One offset is enough, because the repair surveys the whole segment.
std::unexpected<SysError> LogReader::suspect(const Segment& segment, int64_t offset, SysError error) {
  if (log_.config.replicated && segment.damage.empty() && (error.code == EBADMSG || error.code == EIO)) {
    offset = std::max({offset, segment.base_offset(), log_.local_start()});
    log_.observer.report_damage({offset, offset + 1});
  }
  return std::unexpected(error);
}

uint64_t LogReader::readable_end(const Segment& segment, const LogPosition& upper) const {
  if (segment.base_offset() > upper.segment_base) return 0;
  if (segment.base_offset() < upper.segment_base) return segment.written();
  return std::min(segment.written(), upper.position);
}

// Compaction and retention leave gaps: the batch may be in a later segment than the offset's own.
Result<LogReader::Found> LogReader::find_batch(int64_t offset, std::optional<uint32_t> checked_bytes) {
  if (!log_.access.may(Activity::kRead)) return sys_error(ECANCELED);
  const auto find_in = [&](size_t index, std::optional<BatchPlace> known) -> Result<Found> {
    Segment& segment = log_.segments[index];
    if (!checked_bytes) {
      const Result<std::optional<BatchPlace>> place = known ? known : segment.locate(offset, segment.written());
      if (!place) return suspect(segment, offset, place.error());
      return *place ? Found{&segment, **place} : Found{};
    }
    const Result<std::optional<CheckedBatch>> batch = locate_checked(log_, index, offset, *checked_bytes, known);
    if (!batch) return suspect(segment, offset, batch.error());
    return *batch ? Found{&segment, (*batch)->place, (*batch)->end.position} : Found{};
  };
  for (const SegmentList::RecentBatch& entry : log_.segments.recent_batches()) {
    const BatchPlace& place = entry.place;
    if (entry.segment_base < 0 || offset < place.base_offset || offset > place.last_offset) continue;
    if (place.last_offset >= log_.offsets.written_end().offset) continue;
    const size_t index = log_.segments.index_of(place.base_offset);
    if (index + 1 == log_.segments.size() || !log_.segments[index].removed()) return find_in(index, place);
  }
  for (size_t i = log_.segments.index_of(offset); i < log_.segments.size(); ++i) {
    if (i + 1 < log_.segments.size() && log_.segments[i].removed()) {
      if (!log_.segments[i].damage.empty() || log_.segments[i].size() == 0) continue;
      if (log_.config.replicated) return suspect(log_.segments[i], offset, {EBADMSG});
      log_.observer.report_damage({log_.segments[i].base_offset(), log_.segments[i + 1].base_offset()});
      continue;
    }
    if (Result<Found> found = find_in(i, std::nullopt); !found || found->segment != nullptr) return found;
  }
  return Found{};
}

Result<FileSlice, ErrorCode> LogReader::read(int64_t offset, uint32_t max_bytes, const LogPosition& upper,
                                             bool first_batch_whole, bool needed) {
  if (log_.state.offline()) return std::unexpected(ErrorCode::kKafkaStorageError);
  if (!log_.access.may(Activity::kRead))
    return std::unexpected(log_.state.failed() ? ErrorCode::kKafkaStorageError : ErrorCode::kNotLeaderOrFollower);
  if (offset < log_.offsets.start() || offset > log_.offsets.next()) {
    return std::unexpected(ErrorCode::kOffsetOutOfRange);
  }
  // The record is in the object store. The reader must neither skip it nor reset its position.
  if (offset < log_.local_start() || log_.tiering.may_replace_missing(offset)) {
    return std::unexpected(ErrorCode::kKafkaStorageError);
  }
  FileSlice slice;
  if (offset >= upper.offset || offset >= log_.offsets.written_end().offset) return slice;
  if (max_bytes == 0 && !first_batch_whole) return slice;
  // A check pins the file too, and would load bytes that the reader cannot get.
  if (!needed && !log_.storage.descriptors->may_pin(log_.segments.holding(offset), needed)) return slice;
  Result<Found> found = find_batch(offset, max_bytes);
  if (!found) return unreadable(found.error());
  if (found->segment == nullptr) return slice;
  Segment& segment = *found->segment;
  const BatchPlace& first = found->place;
  uint64_t end = std::min(readable_end(segment, upper), found->intact_end);
  if (first.position + first.size > end) return slice;
  const auto damaged = std::ranges::lower_bound(segment.damage, first.position + first.size, {}, &DamagedSpan::begin);
  if (damaged != segment.damage.end()) end = std::min(end, damaged->begin);
  uint64_t limit = max_bytes;
  if (limit < first.size) {
    if (!first_batch_whole) return slice;
    limit = first.size;
  }
  if (!log_.storage.descriptors->may_pin(segment, needed)) {
    if (!needed) return slice;
    return std::unexpected(ErrorCode::kKafkaStorageError);
  }
  Result<FileFd> file = segment.file();
  if (!file) return unreadable(file.error());
  slice.home = log_.log_dir();
  slice.file = *file;
  slice.segment_base = segment.base_offset();
  slice.position = first.position;
  slice.length = static_cast<uint32_t>(std::min(limit, end - first.position));
  slice.first_batch_bytes = first.size;
  slice.first_batch_offset = first.base_offset;
  slice.pin = SegmentPin(&segment);
  if (slice.position + slice.length > segment.file_end()) copy_from_tail(slice, needed);
  return slice;
}

const SegmentList& LogReader::segments() const { return log_.segments; }

uint32_t LogReader::limit_to_offsets(uint32_t max_bytes, int64_t first_offset, int64_t last_offset) {
  if (!log_.access.may(Activity::kRead) || first_offset < log_.local_start()) return max_bytes;
  Segment& segment = log_.segments[log_.segments.index_of(first_offset)];
  const OffsetIndex::Around first = segment.entries_around(first_offset).value_or(OffsetIndex::Around{});
  const OffsetIndex::Around last = segment.entries_around(last_offset).value_or(OffsetIndex::Around{});
  if (!last.next) return max_bytes;
  // The entry after an offset may be that of its own batch, so only the one after that bounds the batch's end.
  const auto end = segment.entries_around(last.next->offset).value_or(OffsetIndex::Around{}).next;
  if (!end || end->position <= first.floor.position) return max_bytes;
  return static_cast<uint32_t>(std::min<uint64_t>(max_bytes, end->position - first.floor.position));
}

bool LogReader::is_corrupt(int64_t offset) const {
  const CheckedRuns::Run* run = log_.segments.holding(offset).checked.floor(offset);
  return run != nullptr && run->error == EBADMSG && offset < run->end.next_offset;
}

// Without room for the copy, the slice ends with the file, which gets the rest in time for the next read.
void LogReader::copy_from_tail(FileSlice& slice, bool needed) {
  const FileTail& tail = *slice.pin.segment().tail();
  slice.file_bytes = static_cast<uint32_t>(tail.bytes_in_file(slice.position, slice.length));
  if (!log_.storage.copied_tails.has_room(slice.length - slice.file_bytes)) {
    log_.clear_tail();
    slice.length = slice.file_bytes == 0 && needed ? slice.first_batch_bytes : slice.file_bytes;
  }
  if (slice.length == 0) {
    slice = {};
  } else if (slice.length > slice.file_bytes) {
    const MutableBytes lent = log_.storage.windows->lend(slice);
    tail.read(slice.position + slice.file_bytes, lent.empty() ? slice.make_copy(log_.storage.copied_tails) : lent);
  } else {
    slice.file_bytes = 0;
  }
}

std::optional<LogPosition> LogReader::position_of(int64_t offset) {
  if (offset < log_.offsets.start() || offset > log_.offsets.next()) return std::nullopt;
  if (offset < log_.local_start()) return LogPosition{offset, log_.local_start(), 0};
  if (offset == log_.offsets.next())
    return LogPosition{log_.offsets.next(), log_.active().base_offset(), log_.active().size()};
  if (offset == log_.offsets.written_end().offset) return log_.offsets.written_end();
  if (offset > log_.offsets.written_end().offset) return std::nullopt;  // queued: in no file yet
  Result<Found> found = find_batch(offset);
  if (!found) unreadable(found.error());
  if (!found || found->segment == nullptr) return std::nullopt;
  return LogPosition{offset, found->segment->base_offset(), found->place.position};
}

Status LogReader::visit_batches(int64_t from_offset, void* visitor, VisitBatch visit) {
  if (log_.state.offline()) return std::unexpected(log_.state.failure());
  if (!log_.access.may(Activity::kRead)) return sys_error(ECANCELED);
  if (log_.unmade) return {};
  int64_t from = std::max(from_offset, log_.offsets.start());
  for (size_t i = log_.segments.index_of(from); i < log_.segments.size(); ++i) {
    const Result<bool> wants_more = visit_segment(i, from, visitor, visit);
    if (!wants_more) return suspect(log_.segments[i], from, wants_more.error());
    if (!*wants_more) break;
  }
  return {};
}

// A replicated log reports invalid batches, although the visitor still gets them. It checks one batch more than the
// visitor takes, because only the neighbors reveal a wrong base offset.
Result<bool> LogReader::visit_segment(size_t index, int64_t from, void* visitor, VisitBatch visit) {
  Segment& segment = log_.segments[index];
  const bool checks = log_.config.replicated;
  if (checks && &segment != &log_.active() && segment.removed()) return sys_error(EBADMSG);
  Result<std::optional<BatchPlace>> start = BatchPlace();
  if (!checks || from > segment.base_offset()) start = segment.locate(from, segment.written());
  if (!start) return std::unexpected(start.error());
  const bool may_skip = from > segment.base_offset() && (!*start || (*start)->base_offset != from);
  if (may_skip && needs_order_check(log_, from)) {
    const Status order = check_order_around(log_, from);
    if (!order && order.error().code != EBADMSG) return std::unexpected(order.error());
  }
  if (!*start) return true;
  Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  // The visitor may read this or other logs: the file stays open.
  SegmentPin pin(&segment);
  BatchReader batches(log_.files, *file, (*start)->position, segment.written());
  const int64_t end = log_.segments.end_of(index, log_.offsets.written_end().offset);
  int64_t next = segment.base_offset();
  bool wants_more = true;
  ReadStep step = batches.next();
  for (; step == ReadStep::kBatch; step = batches.next()) {
    const proto::BatchView batch(batches.batch());
    if (checks && (batch.base_offset() < next || batch.last_offset() >= end || batch.crc() != batch.computed_crc())) {
      suspect(segment, from, {EBADMSG});
    }
    next = batch.next_offset();
    if (!wants_more) return false;
    wants_more = visit(visitor, batches.batch());
    if (!wants_more && !checks) return false;
  }
  if (step == ReadStep::kFailed) return std::unexpected(batches.error());
  if (step == ReadStep::kBad) return sys_error(EBADMSG);
  return wants_more;
}

std::optional<LogPosition> LogReader::first_unstable(int64_t high_watermark) {
  std::optional<LogPosition> first = log_.producers.state().first_unstable(high_watermark);
  if (!first) return first;
  // What was deleted before it has no end any more.
  int64_t offset = std::max(first->offset, log_.offsets.start());
  if (offset == first->offset && first->segment_base != kUnknownSegment) return first;
  if (std::optional<LogPosition> found = position_of(offset)) return found;
  // Unreadable: nothing of its segment is shown.
  return LogPosition{offset, log_.segments.holding(offset).base_offset(), 0};
}

Result<std::vector<AbortedTransaction>, proto::ErrorCode> LogReader::aborted_transactions(
    int64_t offset, const FileSlice& slice, std::optional<int64_t> upper) {
  std::vector<AbortedTransaction> aborted;
  size_t at = log_.segments.index_of(slice.segment_base);
  uint64_t budget = kTransactionCheckBudget;
  for (size_t i = at; i < log_.segments.size(); ++i) {
    Segment& segment = log_.segments[i];
    // Looking for a lost file in every later segment would read the whole log for one fetch.
    const Status checked = check_transaction_index(log_, i, i <= at + 1, budget);
    if (!checked) return unreadable(checked.error());
    if (segment.transaction_index().file().entries() == 0) continue;
    if (!upper) {  // Most logs have no aborted transaction and never need it.
      Result<int64_t> bound = upper_bound_of(at, slice.position + slice.length);
      if (!bound) return unreadable(bound.error());
      upper = *bound;
    }
    Result<bool> complete = segment.transaction_index().collect(
        segment.path(kTransactionIndexSuffix), offset, *upper, aborted);
    if (!complete && complete.error().code == EBADMSG) {
      segment.transactions_checked = false;  // The client's retry rebuilds the index.
    }
    if (!complete) return unreadable(complete.error());
    if (*complete) break;
  }
  return aborted;
}

// An offset above everything that begins before `position`: what the offset index says, so it may be
// above more than that.
Result<int64_t> LogReader::upper_bound_of(size_t index, uint64_t position) {
  Segment& segment = log_.segments[index];
  Result<std::optional<OffsetIndexEntry>> entry =
      segment.offset_index().first_from(segment.path(kOffsetIndexSuffix), position);
  if (!entry && entry.error().code != EBADMSG) return std::unexpected(entry.error());
  if (entry && *entry) {
    Result<bool> right = segment.verify(**entry);
    if (!right) return std::unexpected(right.error());
    if (*right) return (*entry)->offset;
  }
  return log_.segments.end_of(index, log_.offsets.next());
}

}  // namespace pelton::storage
