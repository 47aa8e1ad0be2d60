// LogReader, lookups by time: which bytes of which segment are to be searched.
#include <algorithm>

#include "storage/file/lookup_files.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/read/read_check.h"
#include "storage/segment/timestamp_search.h"

namespace pelton::storage {

using proto::ErrorCode;

namespace {

// The last entry of the offset index before a position, and the largest timestamp up to that entry's batch.
struct IndexedPrefix {
  OffsetIndexEntry last;
  TimeIndexEntry largest;
};

// nullopt: there is no such entry or the indexes are wrong, so the caller has to read from the segment's beginning.
Result<std::optional<IndexedPrefix>> indexed_prefix(Segment& segment, uint64_t end) {
  auto unless_damage = [](SysError error) -> Result<std::optional<IndexedPrefix>> {
    if (error.code == EBADMSG) return std::nullopt;
    return std::unexpected(error);
  };
  Result<std::optional<OffsetIndexEntry>> last =
      segment.offset_index().last_before(segment.path(kOffsetIndexSuffix), end);
  if (!last) return unless_damage(last.error());
  if (!*last) return std::nullopt;
  Result<TimeIndexEntry> largest = segment.time_index().last_up_to(segment.path(kTimeIndexSuffix), (*last)->offset);
  if (!largest) return unless_damage(largest.error());
  Result<bool> right = segment.verify(**last);
  if (right && *right && largest->timestamp >= 0) right = segment.verify(*largest);
  if (!right) return unless_damage(right.error());
  if (!*right || segment.indexes_suspect()) return std::nullopt;
  return IndexedPrefix{**last, *largest};
}

// Where the batch that holds the log start begins.
Result<uint64_t> position_of_start(Segment& segment, int64_t log_start, uint64_t end) {
  if (log_start <= segment.base_offset()) return 0;
  Result<std::optional<BatchPlace>> place = segment.locate(log_start, end);
  if (!place) return std::unexpected(place.error());
  return *place ? (*place)->position : end;
}

// Returns the batch at which a search from `offset` and `position` on can start. The record usually follows closely, so
// only a search that has to continue gets a long range.
Result<std::optional<CheckedBatch>> checked_start(Log::Parts& log, size_t index, int64_t offset, uint64_t position) {
  constexpr uint64_t kShortSearchBytes = 16 << 10;
  constexpr uint64_t kLongSearchBytes = 1 << 20;
  Segment& segment = log.segments[index];
  const int64_t end_offset = log.segments.end_of(index, log.offsets.written_end().offset);
  // An entry may be wrong, or have the last offset of several batches, and then leads past the position.
  uint64_t before = position + 1;
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto entry = segment.offset_index().last_before(segment.path(kOffsetIndexSuffix), before);
    if (!entry && entry.error().code != EBADMSG) return std::unexpected(entry.error());
    if (!entry || !*entry || (*entry)->offset <= offset || (*entry)->offset >= end_offset) break;
    const auto batch = locate_checked(log, index, (*entry)->offset, kShortSearchBytes);
    if (!batch || (*batch && (*batch)->place.position <= position)) return batch;
    before = (*entry)->position;
  }
  const bool continues = offset > std::max(segment.base_offset(), log.offsets.start());
  return locate_checked(log, index, offset, continues ? kLongSearchBytes : kShortSearchBytes);
}

// Largest timestamp among the batches of a segment below `end`, and its batch's last offset. The time index
// says it up to the last entry of the offset index before `end`; only what follows is read.
Result<TimeIndexEntry> largest_below(FileSystem& files, Segment& segment, uint64_t end) {
  Result<TimeIndexEntry> of_all = segment.largest_timestamp();
  if (!of_all || end == segment.size()) return of_all;
  Result<std::optional<IndexedPrefix>> indexed = indexed_prefix(segment, end);
  if (!indexed) return std::unexpected(indexed.error());
  TimeIndexEntry largest = *indexed ? (*indexed)->largest : TimeIndexEntry{-1, segment.base_offset()};
  Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  HeaderReader headers(files, *file, *indexed ? (*indexed)->last.position : 0, end);
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    proto::BatchView header = headers.header();
    if (header.max_timestamp() > largest.timestamp) {
      largest = {header.max_timestamp(), header.last_offset()};
    }
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  return largest;
}

// The same of what is left behind a log start, a bounded number of batches.
Result<TimeIndexEntry> largest_from(FileSystem& files, Segment& segment, int64_t log_start, uint64_t end) {
  constexpr int kMostBatches = 4096;
  Result<uint64_t> from = position_of_start(segment, log_start, end);
  if (!from) return std::unexpected(from.error());
  Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  TimeIndexEntry largest{-1, segment.base_offset()};
  HeaderReader headers(files, *file, *from, end);
  ReadStep step = headers.next();
  for (int seen = 0; step == ReadStep::kBatch && seen < kMostBatches; step = headers.next(), ++seen) {
    proto::BatchView header = headers.header();
    if (header.last_offset() >= log_start && header.max_timestamp() > largest.timestamp) {
      largest = {header.max_timestamp(), header.last_offset()};
    }
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  return largest;
}

// Compaction leaves headers without records, which keep their time.
Result<bool> has_records(FileSystem& files, Segment& segment, const BatchPlace& place) {
  Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  HeaderReader headers(files, *file, place.position, place.position + place.size);
  ReadStep step = headers.next();
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  return step != ReadStep::kBatch || headers.header().count() > 0;
}

// The largest timestamp below `end` that is a record's. Goes back from one entry of the offset index to the one before,
// as long as there may be a larger one, a bounded number of times.
Result<TimeIndexEntry> largest_of_records(FileSystem& files, Segment& segment, int64_t log_start, uint64_t end) {
  constexpr int kMostEntries = 64;
  TimeIndexEntry largest{-1, segment.base_offset()};
  for (int seen = 0; end > 0 && seen < kMostEntries; ++seen) {
    Result<std::optional<IndexedPrefix>> indexed = indexed_prefix(segment, end);
    if (!indexed) return std::unexpected(indexed.error());
    Result<FileFd> file = segment.file();
    if (!file) return std::unexpected(file.error());
    uint64_t begin = *indexed ? (*indexed)->last.position : 0;
    HeaderReader headers(files, *file, begin, end);
    ReadStep step = headers.next();
    for (; step == ReadStep::kBatch; step = headers.next()) {
      proto::BatchView header = headers.header();
      bool counts = header.count() > 0 && header.last_offset() >= log_start;
      if (counts && header.max_timestamp() > largest.timestamp) {
        largest = {header.max_timestamp(), header.last_offset()};
      }
    }
    if (step == ReadStep::kFailed) return std::unexpected(headers.error());
    if (!*indexed || (*indexed)->last.offset < log_start) break;
    if ((*indexed)->largest.timestamp <= largest.timestamp) break;
    end = begin;
  }
  return largest;
}

}  // namespace

Result<TimestampSearch, ErrorCode> LogReader::make_search(Segment& segment, uint64_t position,
                                                          uint64_t end, int64_t timestamp) {
  Result<FileFd> file = segment.file();
  if (!file) return unreadable(file.error());
  TimestampSearch search;
  search.files = &log_.files;
  search.file = *file;
  search.pin = SegmentPin(&segment);
  search.segment_end = log_.segments.end_of(log_.segments.index_of(segment.base_offset()), INT64_MAX);
  search.position = position;
  search.end = end;
  search.timestamp = timestamp;
  search.from_offset = log_.offsets.start();
  if (end <= segment.file_end()) return search;
  // Other threads may continue the search, so it never reads the tail itself.
  if (position < segment.file_end()) {
    search.end = segment.file_end();
    search.segment_end = log_.offsets.file_end().offset;
  } else if (const Status copied = search.copy_first_candidate(); !copied) {
    return unreadable(copied.error());
  }
  return search;
}

Result<std::optional<TimestampSearch>, ErrorCode> LogReader::search_timestamp(int64_t timestamp,
                                                                              const LogPosition& upper,
                                                                              int64_t searched_to) {
  if (!log_.access.may(Activity::kRead)) return std::unexpected(ErrorCode::kKafkaStorageError);
  for (size_t i = log_.segments.index_of(log_.offsets.start()); i < log_.segments.size(); ++i) {
    Segment& segment = log_.segments[i];
    uint64_t end = readable_end(segment, upper);
    if (end == 0 || log_.segments.end_of(i, INT64_MAX) <= searched_to) continue;
    Result<TimeIndexEntry> largest = segment.largest_timestamp();
    if (largest && largest->timestamp < timestamp) continue;
    if (i + 1 < log_.segments.size() && segment.removed()) continue;
    if (!largest) return unreadable(segment, largest.error());
    Result<uint64_t> by_time = segment.position_for_timestamp(timestamp);
    if (!by_time) return unreadable(segment, by_time.error());
    const int64_t from = std::max(log_.offsets.start(), searched_to);
    if (from >= log_.segments.end_of(i, log_.offsets.written_end().offset)) continue;
    auto start = checked_start(log_, i, from, *by_time);
    if (!start && !log_.config.replicated && start.error().code == EBADMSG) {
      return std::unexpected(ErrorCode::kCorruptMessage);
    }
    if (!start) return unreadable(segment, start.error());
    if (!*start) continue;
    const ScanCursor& intact = (*start)->end;
    end = std::min(end, intact.position);
    auto search = make_search(segment, std::min(std::max(*by_time, (*start)->place.position), end), end, timestamp);
    if (!search) return std::unexpected(search.error());
    search->segment_end = std::min(search->segment_end, intact.next_offset);
    return std::move(*search);
  }
  return std::nullopt;
}

Result<std::optional<TimestampSearch>, ErrorCode> LogReader::search_max_timestamp(const LogPosition& upper) {
  if (!log_.access.may(Activity::kRead)) return std::unexpected(ErrorCode::kKafkaStorageError);
  struct Candidate {
    Segment* segment;
    uint64_t end;
    TimeIndexEntry largest;
    bool of_records;  // it is known to be a record's
  };
  std::vector<Candidate> candidates;
  for (size_t i = log_.segments.index_of(log_.offsets.start()); i < log_.segments.size(); ++i) {
    uint64_t end = readable_end(log_.segments[i], upper);
    if (end == 0) continue;
    Result<TimeIndexEntry> entry = largest_below(log_.files, log_.segments[i], end);
    bool deleted = entry && entry->timestamp >= 0 && entry->offset < log_.offsets.start();
    if (deleted) entry = largest_from(log_.files, log_.segments[i], log_.offsets.start(), end);
    if (!entry && i + 1 < log_.segments.size() && log_.segments[i].removed()) continue;
    if (!entry) return unreadable(log_.segments[i], entry.error());
    candidates.push_back({&log_.segments[i], end, *entry, false});
  }
  while (true) {
    auto holder = std::ranges::max_element(candidates, {}, [](const Candidate& it) { return it.largest.timestamp; });
    if (holder == candidates.end() || holder->largest.timestamp < 0) return std::nullopt;
    Segment& segment = *holder->segment;
    if (&segment != &log_.active() && segment.removed()) {
      candidates.erase(holder);
      continue;
    }
    const auto found = locate_checked(log_, log_.segments.index_of(segment.base_offset()), holder->largest.offset, 0);
    if (!found) return unreadable(segment, found.error());
    if (!*found || (*found)->place.position >= holder->end) return std::nullopt;
    const BatchPlace& place = (*found)->place;
    Result<bool> any = has_records(log_.files, segment, place);
    if (!any) return unreadable(segment, any.error());
    if (!*any && !holder->of_records) {
      Result<TimeIndexEntry> entry = largest_of_records(log_.files, segment, log_.offsets.start(), holder->end);
      if (!entry) return unreadable(segment, entry.error());
      holder->largest = *entry;
      holder->of_records = true;
      continue;
    }
    auto search = make_search(segment, place.position, place.position + place.size, holder->largest.timestamp);
    if (!search) return std::unexpected(search.error());
    return std::move(*search);
  }
}

}  // namespace pelton::storage
