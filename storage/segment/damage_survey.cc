#include "storage/segment/damage_survey.h"

#include <algorithm>
#include <cerrno>
#include <tuple>
#include <utility>

#include "storage/file/open_file.h"

namespace pelton::storage {
namespace {

constexpr uint64_t kSalvagePageBytes = 4096;
// Each failed read can take seconds. After this many, a range that fails is not read again page by page.
constexpr size_t kMaxRetriedPages = 64;

// `stored` is the epoch in the span's first header, if that is credible.
void list_epochs(DamagedSpan& span, const LeaderEpochs& listed, int32_t stored) {
  span.epochs = {{stored > listed.latest() ? stored : listed.epoch_of(span.first_offset), span.first_offset}};
  for (const LeaderEpochEntry& entry : listed.entries()) {
    if (entry.start_offset > span.first_offset && entry.start_offset < span.end_offset) span.epochs.push_back(entry);
  }
}

void add_hole(DamageSurvey& survey, SalvageWindow& bytes, const Hole& hole) {
  DamagedSpan span{hole.begin, hole.end, hole.first_offset, hole.end_offset};
  if (hole.end == bytes.size()) {
    span.end = survey.size;
    span.end_offset = std::max(span.first_offset, survey.limits.expected_end);
  }
  span.may_be_intact = bytes.is_unreadable(hole.begin, hole.end);
  const std::optional<proto::BatchView> header = bytes.header(hole.begin);
  span.has_headers = header && hole.records;
  span.cut_short = !header || (proto::peek_batch_size(header->bytes()) && header->size() > bytes.size() - hole.begin);
  list_epochs(span, survey.epochs, span.has_headers ? header->partition_leader_epoch() : -1);
  survey.spans.push_back(std::move(span));
}

int32_t stored_epoch_at(SalvageWindow& bytes, uint64_t position) {
  const std::optional<proto::BatchView> header = bytes.header(position);
  return header && proto::peek_batch_size(header->bytes()) ? header->partition_leader_epoch() : INT32_MAX;
}

void add_fix(DamageSurvey& survey, SalvageWindow& bytes, const HeaderFix& fix) {
  std::vector<uint8_t> front = fix.edit.bytes;
  const uint64_t end = fix.edit.begin + proto::kBatchLengthEnd + load_be<uint32_t>(&front[sizeof(int64_t)]);
  DamagedSpan span{fix.edit.begin, end, fix.offset, fix.end_offset};
  const Bytes read = bytes.read(span.begin, front.size());
  if (read.empty()) return;
  const std::vector<uint8_t> stored(read.begin(), read.end());
  const auto stored_epoch = load_be<int32_t>(&stored[proto::kBatchLengthEnd]);
  auto epoch = load_be<int32_t>(&front[proto::kBatchLengthEnd]);
  // A checkpoint that may be out of date is no evidence against an epoch that fits between its neighbors.
  const bool ascends = epoch < stored_epoch || (span.begin == 0 && survey.epoch_before <= stored_epoch);
  if (survey.epochs_may_lag && epoch != stored_epoch) {
    const int32_t after = stored_epoch_at(bytes, end);
    // One that lists the later epoch of the next batch was written after this batch.
    const int32_t next = end < survey.size ? after : survey.epoch_after.value_or(-1);
    const bool is_current = survey.epoch_after && next > epoch && survey.epochs.epoch_of(fix.end_offset) == next;
    if (!is_current && ascends && stored_epoch < after) {
      epoch = stored_epoch;
    } else if (!is_current && after != INT32_MAX) {
      epoch = likely_epoch(stored_epoch, epoch, after);  // The batch may begin an epoch that the checkpoint lacks.
    }
    store_be<int32_t>(&front[proto::kBatchLengthEnd], epoch);
  }
  if (front == stored) return;
  span.may_be_intact = bytes.is_unreadable(span.begin, span.end);
  span.has_only_wrong_epoch = !span.may_be_intact && front.back() == stored.back() &&
                              std::equal(front.begin(), front.begin() + proto::kBatchLengthEnd, stored.begin());
  if (!span.may_be_intact) span.corrected_front = std::move(front);
  list_epochs(span, survey.epochs, epoch);
  survey.spans.push_back(std::move(span));
}

}  // namespace

bool SalvageWindow::is_unreadable(uint64_t begin, uint64_t end) const {
  const auto page = bad_pages_.lower_bound(begin / kSalvagePageBytes);
  return page != bad_pages_.end() && *page * kSalvagePageBytes < end;
}

bool SalvageWindow::try_read(MutableBytes into, uint64_t position) {
  const Result<size_t> got = (files_.*options_.read)(file_, into, position);
  if (got && *got == into.size()) return true;
  error_ = {got ? EBADMSG : got.error().code};
  return false;
}

bool SalvageWindow::fill(MutableBytes into, uint64_t position) {
  bytes_read_ += into.size();
  // The read finds any error.
  if (position + into.size() > options_.requests_after) std::ignore = files_.load(file_, position, into.size());
  if (try_read(into, position) && (!options_.reads_twice || try_read(into, position))) return true;
  while (!into.empty() && error_.code == EIO) {
    const MutableBytes page = into.first(std::min(into.size(), kSalvagePageBytes - (position % kSalvagePageBytes)));
    const uint64_t number = position / kSalvagePageBytes;
    if (bad_pages_.size() >= kMaxRetriedPages || bad_pages_.contains(number) || !try_read(page, position)) {
      // With zeros, a batch that begins in the last bytes of the page would look intact and have a lower base offset.
      std::ranges::fill(page, uint8_t{0xff});
      bad_pages_.insert(number);
    }
    into = into.subspan(page.size());
    position += page.size();
  }
  return error_.code == EIO && bad_pages_.size() <= options_.max_bad_pages;
}

Status DamageSurvey::step(FileSystem& files, uint64_t max_bytes) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file && file.error().code != ENOENT) return std::unexpected(file.error());
  const Result<uint64_t> stored = file ? files.size(file->fd()) : uint64_t{0};
  if (!stored) return std::unexpected(stored.error());
  SalvageWindow bytes(files, file ? file->fd() : -1, std::min(size, *stored));
  scan(bytes, (cursor ? cursor->position : 0) + max_bytes);
  return bytes.failed() ? Status(std::unexpected(bytes.error())) : Status();
}

void DamageSurvey::scan(SalvageWindow& bytes, uint64_t pause_at) {
  SegmentLimits bounds = limits;
  bounds.epochs = &epochs;
  const BatchScan found = scan_batches(bytes, bounds, {.from = cursor, .pause_at = pause_at});
  for (const Hole& hole : found.holes) add_hole(*this, bytes, hole);
  for (const HeaderFix& fix : found.fixes) add_fix(*this, bytes, fix);
  if (!found.holes.empty() || !found.fixes.empty()) std::ranges::sort(spans, {}, &DamagedSpan::begin);
  cursor = {found.position, found.next_offset, found.epoch};
  foreign = found.foreign;
  if (found.position >= bytes.size() || !foreign.empty() || spans.size() > kMaxScanFindings) give_up(bytes);
}

void DamageSurvey::give_up(SalvageWindow& bytes) {
  done = true;
  const ScanCursor at = cursor.value_or(ScanCursor{.next_offset = limits.base_offset});
  if (at.position >= size || (!spans.empty() && spans.back().end >= size)) return;
  add_hole(*this, bytes, {.begin = at.position, .end = bytes.size(), .first_offset = at.next_offset});
  spans.back().may_be_intact = at.position < bytes.size();
}

int32_t likely_epoch(int32_t damaged, int32_t lowest, int32_t highest) {
  std::optional<int32_t> best;
  for (uint32_t bit = 1; bit != 0; bit <<= 1U) {
    const auto epoch = static_cast<int32_t>(static_cast<uint32_t>(damaged) ^ bit);
    if (lowest <= epoch && epoch <= best.value_or(highest)) best = epoch;
  }
  return best.value_or(lowest);
}

int32_t stored_epoch_of(FileSystem& files, Segment& segment, int64_t offset) {
  const std::optional<BatchPlace> place = segment.locate(offset, segment.size()).value_or(std::nullopt);
  const Result<FileFd> file = segment.file();
  if (!place || !file) return 0;
  HeaderReader headers(files, *file, place->position, segment.size());
  return headers.just_next() == ReadStep::kBatch ? headers.header().partition_leader_epoch() : 0;
}

Result<bool> headers_look_intact(FileSystem& files, Segment& segment, uint64_t size, int64_t end_offset,
                                 const LeaderEpochs& epochs, uint64_t from) {
  const Result<FileFd> file = segment.file();
  if (!file) return std::unexpected(file.error());
  HeaderReader headers(files, *file, from, size);
  int64_t next = segment.base_offset();
  int32_t epoch = -1;
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    const proto::BatchView header = headers.header();
    if (header.base_offset() < next || header.last_offset_delta() < 0 || header.last_offset() >= end_offset)
      return false;
    next = header.next_offset();
    const int32_t before = std::exchange(epoch, header.partition_leader_epoch());
    const int32_t listed = epochs.epoch_of(header.base_offset());
    if (epoch < before || (listed >= 0 && epoch != listed)) return false;
  }
  if (step == ReadStep::kFailed && headers.error().code != EIO) return std::unexpected(headers.error());
  return step == ReadStep::kEnd;
}

IntactHeaders::IntactHeaders(FileSystem& files, FileFd file, uint64_t end, std::span<const DamagedSpan> damage,
                             LeaderEpochs* epochs, uint64_t from)
    : files_(files), file_(file), end_(end), damage_(damage), epochs_(epochs) {
  start_at(from);
}

void IntactHeaders::start_at(uint64_t position) {
  reader_.emplace(files_, file_, position, damage_.empty() ? end_ : damage_.front().begin);
}

ReadStep IntactHeaders::next() {
  ReadStep step = reader_->next();
  for (; step == ReadStep::kEnd && !damage_.empty(); step = reader_->next()) {
    const DamagedSpan& span = damage_.front();
    for (const LeaderEpochEntry& entry : span.epochs) {
      if (epochs_ != nullptr && entry.epoch > epochs_->latest()) epochs_->assign(entry.epoch, entry.start_offset);
    }
    damage_ = damage_.subspan(1);
    start_at(span.end);
  }
  return step;
}

}  // namespace pelton::storage
