#include "storage/log/repair/log_verification.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "storage/file/open_file.h"
#include "storage/log/core/log_parts.h"
#include "storage/segment/damage_survey.h"

namespace pelton::storage {

bool LogVerification::is_current(const Log::Parts& log) const {
  if (!log.access.may(Activity::kVerification)) return false;
  if (log.directory != target_.directory || log.truncations != target_.truncations) return false;
  const Segment& segment = log.segments.holding(target_.offsets.begin);
  return &segment == target_.segment && segment.path(kLogSuffix) == target_.path &&
         (target_.closed ? segment.file_end() == target_.size : segment.file_end() >= target_.size);
}

LogVerification::Plan LogVerification::plan(const Log& log) {
  constexpr int kMaxWaits = 300;
  const Log::Parts& parts = *log.parts_;
  const Access access = log.unopened() ? Access::kWait : parts.access.ask(Activity::kVerification);
  if (access != Access::kGranted) return access == Access::kWait && ++waits_ <= kMaxWaits ? Plan::kWait : Plan::kDone;
  waits_ = 0;
  end_ = std::min(end_, log.file_end().offset);
  for (offset_ = std::max(offset_, parts.local_start()); offset_ < end_;) {
    const size_t index = parts.segments.index_of(offset_);
    const Segment& segment = parts.segments[index];
    const int64_t segment_end = parts.segments.end_of(index, log.file_end().offset);
    if (segment.file_end() == 0) {
      offset_ = segment_end;
      continue;
    }
    if (&segment != target_.segment || !is_current(parts)) cursor_.reset();
    target_ = {.directory = parts.directory,
               .segment = &segment,
               .truncations = parts.truncations,
               .closed = &segment != &parts.active(),
               .offsets = {segment.base_offset(), segment_end},
               .size = segment.file_end(),
               .path = segment.path(kLogSuffix),
               .index_path = segment.path(kOffsetIndexSuffix),
               .epochs = parts.epochs.history()};
    return Plan::kRun;
  }
  return Plan::kDone;
}

// Returns an intact batch shortly before `offset_`. The index may be damaged or incomplete, which only costs time.
std::optional<ScanCursor> LogVerification::seek(FileSystem& files, SegmentWindow& bytes) const {
  const int64_t base = target_.offsets.begin;
  if (offset_ == base) return std::nullopt;
  const Result<OpenFile> index = OpenFile::open(files, target_.index_path, OpenMode::kRead);
  if (!index) return std::nullopt;
  const auto entry_before_offset = [&](uint64_t number) -> std::optional<OffsetIndexEntry> {
    std::array<uint8_t, OffsetIndex::kEntrySize> raw{};
    if (!files.pread(index->fd(), raw, number * raw.size())) return std::nullopt;
    const OffsetIndexEntry entry{proto::wrapping_add(base, load_be<uint32_t>(raw.data())),
                                 load_be<uint32_t>(&raw[sizeof(uint32_t)])};
    return entry.position > 0 && entry.offset < offset_ ? std::optional(entry) : std::nullopt;
  };
  uint64_t count = 0;
  for (uint64_t high = files.size(index->fd()).value_or(0) / OffsetIndex::kEntrySize; count < high;) {
    const uint64_t middle = (count + high) / 2;
    if (entry_before_offset(middle)) {
      count = middle + 1;
    } else {
      high = middle;
    }
  }
  for (uint64_t back = 1; back <= count; back *= 8) {
    const std::optional<OffsetIndexEntry> entry = entry_before_offset(count - back);
    if (!entry || !intact_size(bytes, entry->position)) continue;
    // Before version 4.0, Apache Kafka wrote the last offset of a whole append into the entry of its first batch.
    const std::optional<proto::BatchView> batch = bytes.header(entry->position);
    if (batch && batch->base_offset() >= base && batch->base_offset() <= entry->offset - batch->last_offset_delta()) {
      return ScanCursor{.position = entry->position, .next_offset = batch->base_offset()};
    }
  }
  return std::nullopt;
}

void LogVerification::run(FileSystem& files) {
  findings_.clear();
  bytes_read_ = 0;
  std::optional<ScanCursor> from = std::exchange(cursor_, std::nullopt);
  const Result<OpenFile> file = OpenFile::open(files, target_.path, OpenMode::kRead);
  if (!file) {
    opened_ = std::unexpected(file.error());
    return;
  }
  // A client's write may queue behind a read, so the reads are small. Each failed one can take seconds.
  SalvageOptions options{.read_ahead = 128 << 10, .max_bad_pages = 256};
  // A direct read would block appends. The file of a closed segment never gets one again, even after a truncation.
  if (source_ == Source::kDisk) options.read = target_.closed ? &FileSystem::pread_uncached : &FileSystem::pread_once;
  SalvageWindow bytes(files, file->fd(), std::min(target_.size, files.size(file->fd()).value_or(UINT64_MAX)), options);
  if (!from) from = seek(files, bytes);
  const int64_t end = target_.offsets.end;
  const BatchScan scan = scan_batches(bytes, {target_.offsets.begin, end, end, &target_.epochs},
                                      {.from = from, .pause_at = (from ? from->position : 0) + kStepBytes});
  bytes_read_ = bytes.bytes_read();
  const bool lacks_resources = bytes.failed() && (bytes.error().code == ENOMEM || bytes.error().code == EAGAIN);
  opened_ = lacks_resources ? Status(std::unexpected(bytes.error())) : Status();
  for (const Hole& hole : scan.holes) {
    findings_.push_back({hole.first_offset, hole.end == bytes.size() ? end : hole.end_offset});
  }
  for (const HeaderFix& fix : scan.fixes) findings_.push_back({fix.offset, fix.end_offset});
  const bool ends_in_hole = !scan.holes.empty() && scan.holes.back().end == bytes.size();
  if (bytes.failed() || (scan.position >= bytes.size() && bytes.size() < target_.size && !ends_in_hole)) {
    findings_.push_back({scan.next_offset, end});
  } else if (scan.position < bytes.size() && scan.foreign.empty()) {
    cursor_ = ScanCursor{scan.position, scan.next_offset, scan.epoch};
  }
}

Result<std::vector<OffsetRange>> LogVerification::finish(Log& log) {
  if (!is_current(*log.parts_)) {
    cursor_.reset();
    return std::vector<OffsetRange>();
  }
  const int64_t first = offset_;
  offset_ = cursor_ ? std::max(offset_, cursor_->next_offset) : target_.offsets.end;
  if (!opened_) return std::unexpected(opened_.error());
  // Padding has no offsets, and deleted records need no repair.
  std::erase_if(findings_,
                [&](const auto& range) { return range.end <= std::max(range.begin, log.log_start_offset()); });
  if (findings_.empty() && source_ == Source::kDisk) log.findings().on_verified({first, offset_});
  return std::exchange(findings_, {});
}

}  // namespace pelton::storage
