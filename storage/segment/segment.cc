#include "storage/segment/segment.h"

#include <algorithm>
#include <array>
#include <limits>

#include <fmt/format.h>

#include "reactor/base/check.h"
#include "reactor/base/log.h"
#include "storage/format/resume_point.h"
#include "storage/segment/read_windows.h"

namespace pelton::storage {

SegmentPin::SegmentPin(Segment* segment) : segment_(segment) {
  if (segment_ == nullptr) return;
  if (segment_->pins_.fetch_add(1, std::memory_order_relaxed) == 0) segment_->descriptors_.count_pinned();
}

SegmentPin& SegmentPin::operator=(SegmentPin&& other) noexcept {
  if (this != &other) {
    reset();
    segment_ = std::exchange(other.segment_, nullptr);
  }
  return *this;
}

// The count is the last thing touched of the segment: its owner may destroy it as soon as that is zero.
void SegmentPin::reset() {
  if (segment_ == nullptr) return;
  DescriptorCache& descriptors = segment_->descriptors_;
  if (std::exchange(segment_, nullptr)->pins_.fetch_sub(1, std::memory_order_release) == 1)
    descriptors.count_released();
}

std::string segment_file_name(int64_t base_offset, std::string_view suffix) {
  return fmt::format("{:020}{}", base_offset, suffix);
}

Segment::Segment(DescriptorCache& descriptors, IndexBlockCache& blocks,
                 std::shared_ptr<const std::string> directory, int64_t base_offset)
    : descriptors_(descriptors),
      files_(descriptors.files()),
      directory_(std::move(directory)),
      base_offset_(base_offset),
      offset_index_(files_, blocks, base_offset),
      time_index_(files_, blocks, base_offset),
      transaction_index_(files_, blocks),
      largest_{-1, base_offset},
      last_time_entry_{-1, base_offset} {}

Segment::~Segment() {
  CHECK(!pinned(), "a pinned segment is destroyed");
  if (window_ != nullptr) window_->detach();
  descriptors_.close(*this);
}

void Segment::set_size(uint64_t size) {
  size_ = written_ = size;
  checked = {};
  read_checks.reset();
}

void Segment::move_to(std::shared_ptr<const std::string> directory) {
  directory_ = std::move(directory);
  offset_index_path_.clear();
  descriptors_.supersede(*this);
}

void Segment::set_tail(std::shared_ptr<FileTail> tail) {
  tail_ = std::move(tail);
  descriptors_.note_tail(*this);
}

std::string Segment::path(std::string_view suffix) const {
  bool is_swap = std::ranges::find(swap_names_, suffix) != swap_names_.end();
  return *directory_ + "/" + segment_file_name(base_offset_, suffix) + (is_swap ? kSwapSuffix : "");
}

void Segment::set_swap_name(std::string_view suffix, bool is_swap) {
  std::erase(swap_names_, suffix);
  if (is_swap) swap_names_.push_back(suffix);
  offset_index_path_.clear();
}

const std::string& Segment::offset_index_path() {
  if (offset_index_path_.empty()) offset_index_path_ = path(kOffsetIndexSuffix);
  return offset_index_path_;
}

Status Segment::create() {
  Result<FileFd> file = files_.open(path(kLogSuffix), OpenMode::kCreateNew);
  if (!file) return std::unexpected(file.error());
  descriptors_.adopt(*this, *file);
  start_empty();
  return {};
}

void Segment::start_empty() {
  offset_index_.file().start_empty();
  time_index_.file().start_empty();
  transaction_index_.file().start_empty();
  timestamps_loaded_ = timestamps_confirmed_ = transactions_checked = true;
  aborts_checksum = 0;
}

bool Segment::damage_begins_at(uint64_t position) const {
  return std::ranges::binary_search(damage, position, {}, &DamagedSpan::begin);
}

bool Segment::removed() {
  Result<FileFd> fd = file();
  if (fd || fd.error().code != ENOENT || !files_.exists(*directory_)) return false;
  if (!std::exchange(removal_logged_, true)) {
    log_warn("{} was removed while the broker was running. Consumers skip its records unless the file is put back",
             path(kLogSuffix));
  }
  return true;
}

// Roll rules: the batch would make the segment longer than segment.bytes; the first batch is older than
// segment.ms (less some jitter, so that not all logs roll at once), in record time; an index is full; the
// offset does not fit the indexes' 31 bits.
Result<bool> Segment::must_roll(const proto::BatchView& batch, int64_t last_offset,
                                const LogConfig& config, int64_t now_ms) {
  // An empty segment takes any batch: segment.index.bytes may be too small for a single entry.
  // The indexes are checked first, because they cannot be rebuilt while an append is queued.
  if (Status loaded = load_timestamps(); !loaded) return std::unexpected(loaded.error());
  if (size_ == 0) return false;
  uint64_t limit = static_cast<uint64_t>(config.segment_bytes);
  if (size_ + batch.size() > limit) return true;
  if (last_offset - base_offset_ > std::numeric_limits<int32_t>::max()) return true;
  if (offset_index_.full(config.segment_index_bytes)) return true;
  if (time_index_.full(config.segment_index_bytes)) return true;
  Result<int64_t> first = first_batch_timestamp();
  if (!first) return std::unexpected(first.error());
  // A client's timestamp may be anything: a difference is only taken where there is one.
  int64_t newest = batch.max_timestamp();
  int64_t most = config.segment_ms - roll_jitter_ms_;
  if (*first >= 0) return newest > *first && newest - *first > most;
  Result<int64_t> modified = modified_ms();
  return modified && now_ms - *modified > most;
}

Result<int64_t> Segment::first_batch_timestamp() {
  if (first_batch_timestamp_) return *first_batch_timestamp_;
  if (written_ == 0) return -1;
  Result<FileFd> fd = file();
  if (!fd) return std::unexpected(fd.error());
  HeaderReader headers(files_, *fd, 0, written_);
  ReadStep step = headers.next();
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  first_batch_timestamp_ = step == ReadStep::kBatch ? headers.header().max_timestamp() : -1;
  return *first_batch_timestamp_;
}

Status Segment::look_at_end() {
  if (Status loaded = load_timestamps(); !loaded) return loaded;
  if (Status opened = offset_index_.file().open(offset_index_path()); !opened) return opened;
  Result<int64_t> first = first_batch_timestamp();
  if (!first) return std::unexpected(first.error());
  return look_at_last_page();
}

Status Segment::look_at_last_page() {
  Result<FileFd> fd = file();
  if (!fd || written_ == 0) return fd ? Status() : std::unexpected(fd.error());
  // The next write begins in the last page, which the kernel reads for that when it has to.
  std::array<uint8_t, 1> last;
  Result<size_t> got = files_.pread(*fd, last, written_ - 1);
  return got ? Status() : std::unexpected(got.error());
}

Status Segment::note_append(const proto::BatchView& batch, int32_t index_interval_bytes) {
  if (Status loaded = load_timestamps(); !loaded) return loaded;
  // Only once: a name is memory from the allocator.
  if (!offset_index_.file().opened()) {
    if (Status opened = offset_index_.file().open(offset_index_path()); !opened) return opened;
  }
  touched_ = true;
  index_interval_bytes_ = index_interval_bytes;
  if (size_ == 0) first_batch_timestamp_ = batch.max_timestamp();
  if (batch.max_timestamp() > largest_.timestamp) {
    largest_ = {batch.max_timestamp(), batch.last_offset()};
  }
  if (bytes_since_index_entry_ > static_cast<uint64_t>(index_interval_bytes)) {
    offset_index_.append(batch.last_offset(), size_);
    if (time_index_.maybe_append(last_time_entry_, largest_)) last_time_entry_ = largest_;
    bytes_since_index_entry_ = 0;
  }
  size_ += batch.size();
  bytes_since_index_entry_ += batch.size();
  note_records(batch);
  return {};
}

void Segment::note_records(const proto::BatchView& batch) {
  records_end = batch.control() ? records_end.value_or(batch.base_offset()) : batch.next_offset();
}

void Segment::skip_to(uint64_t position) {
  if (position == size_) return;
  size_ = position;
  bytes_since_index_entry_ = UINT32_MAX;
  touched_ = true;
}

Segment::Standing Segment::standing() const {
  return {bytes_since_index_entry_,
          largest_,
          last_time_entry_,
          first_batch_timestamp_,
          offset_index_.file().appended(),
          time_index_.file().appended(),
          transaction_index_.file().appended(),
          aborts_checksum,
          records_end};
}

void Segment::go_back(const Standing& before) {
  bytes_since_index_entry_ = before.bytes_since_index_entry;
  largest_ = before.largest;
  last_time_entry_ = before.last_time_entry;
  first_batch_timestamp_ = before.first_batch_timestamp;
  offset_index_.file().forget_after(before.offset_entries);
  time_index_.file().forget_after(before.time_entries);
  transaction_index_.file().forget_after(before.transaction_entries);
  aborts_checksum = before.aborts_checksum;
  records_end = before.records_end;
  size_ = written_;
}

Status Segment::note_aborted(const AbortedTransaction& aborted) {
  Status opened = transaction_index_.file().open(path(kTransactionIndexSuffix));
  if (!opened) return opened;
  transaction_index_.append(aborted);
  if (aborts_checksum) aborts_checksum = checksum_of_aborts({&aborted, 1}, *aborts_checksum);
  return {};
}

Status Segment::flush_indexes(bool all) {
  if (transaction_index_.file().unwritten()) {
    Status done = transaction_index_.file().flush(path(kTransactionIndexSuffix));
    if (!done) return done;
  }
  if (all || offset_index_.file().wants_flush()) {
    if (Status done = offset_index_.file().flush(path(kOffsetIndexSuffix), all); !done) return done;
  }
  if (all || time_index_.file().wants_flush()) {
    if (Status done = time_index_.file().flush(path(kTimeIndexSuffix), all); !done) return done;
  }
  return {};
}

Status Segment::finish() {
  if (!touched_) return {};
  if (time_index_.maybe_append(last_time_entry_, largest_)) last_time_entry_ = largest_;
  if (Status flushed = flush_indexes(true); !flushed) return flushed;
  touched_ = false;
  return {};
}

bool Segment::has_indexes_to_write(const Standing* queued) const {
  const Standing end = queued != nullptr ? *queued : standing();
  return transaction_index_.file().unwritten_bytes(end.transaction_entries) > 0 || has_rebuilt_indexes() ||
         offset_index_.file().wants_flush(end.offset_entries) || time_index_.file().wants_flush(end.time_entries);
}

Segment::IndexWrites Segment::begin_index_writes(const Standing* queued, bool last) {
  const bool all = last && touched_;
  if (all && time_index_.maybe_append(last_time_entry_, largest_)) last_time_entry_ = largest_;
  const Standing end = queued != nullptr ? *queued : standing();
  IndexWrites writes;
  if (IndexFile& index = transaction_index_.file(); index.unwritten_bytes(end.transaction_entries) > 0)
    writes[kTransactionIndexWrite] = index.begin_write(path(kTransactionIndexSuffix), end.transaction_entries, false);
  // Both files are written when either has a full block, which saves jobs.
  if (all || has_rebuilt_indexes() || offset_index_.file().wants_flush(end.offset_entries) ||
      time_index_.file().wants_flush(end.time_entries)) {
    writes[1] = offset_index_.file().begin_write(path(kOffsetIndexSuffix), end.offset_entries, all);
    writes[2] = time_index_.file().begin_write(path(kTimeIndexSuffix), end.time_entries, all);
  }
  return writes;
}

void Segment::end_index_writes(const IndexWrites& writes) {
  if (writes[kTransactionIndexWrite]) transaction_index_.file().end_write(*writes[kTransactionIndexWrite]);
  if (writes[1]) offset_index_.file().end_write(*writes[1]);
  if (writes[2]) time_index_.file().end_write(*writes[2]);
}

// Indexes that were rebuilt during the writes are still to be written.
void Segment::set_finished() { touched_ = has_rebuilt_indexes(); }

Status Segment::reset_for_scan(bool transactions) {
  if (transactions) {
    Status done = transaction_index_.file().reset(path(kTransactionIndexSuffix));
    // There is none where nothing was aborted.
    if (done) done = files_.unlink(path(kTransactionIndexSuffix));
    if (!done && done.error().code != ENOENT) return done;
    transactions_checked = true;
    aborts_checksum = 0;
  }
  if (Status done = offset_index_.file().reset(path(kOffsetIndexSuffix)); !done) return done;
  if (Status done = time_index_.file().reset(path(kTimeIndexSuffix)); !done) return done;
  size_ = 0;
  records_end.reset();
  largest_ = last_time_entry_ = {-1, base_offset_};
  timestamps_loaded_ = timestamps_confirmed_ = true;
  index_misled_ = false;
  bytes_since_index_entry_ = 0;
  return {};
}

ResumePoint Segment::resume_point() const {
  const auto prefix = [](const IndexFile& index) { return IndexPrefix{{.end = index.bytes_in_file()}, index.tail()}; };
  return {.segment_base = base_offset_,
          .position = size_,
          .bytes_since_index_entry = bytes_since_index_entry_,
          .largest_timestamp = largest_,
          .last_time_entry = last_time_entry_,
          .indexes = {prefix(transaction_index_.file()), prefix(offset_index_.file()), prefix(time_index_.file())}};
}

Status Segment::resume_scan(const ResumePoint& point) {
  const std::array indexes = {&transaction_index_.file(), &offset_index_.file(), &time_index_.file()};
  for (size_t i = 0; i < indexes.size(); ++i) {
    const IndexPrefix& kept = point.indexes[i];
    if (Status cut = indexes[i]->cut(path(kIndexSuffixes[i]), kept.stored.end, kept.unwritten); !cut) return cut;
  }
  size_ = point.position;
  records_end.reset();
  bytes_since_index_entry_ = point.bytes_since_index_entry;
  largest_ = point.largest_timestamp;
  last_time_entry_ = point.last_time_entry;
  aborts_checksum = point.aborts_checksum(base_offset_, point.position);
  timestamps_loaded_ = touched_ = true;
  timestamps_confirmed_ = transactions_checked = index_misled_ = false;
  return flush_indexes(false);
}

Status Segment::truncate(uint64_t size) {
  if (window_ != nullptr) window_->detach();
  Result<FileFd> fd = file();
  if (!fd) return std::unexpected(fd.error());
  if (Status cut = files_.truncate(*fd, size); !cut) return cut;
  set_size(size);
  records_end.reset();
  return {};
}

Result<int64_t> Segment::modified_ms() const { return files_.modified_ms(path(kLogSuffix)); }

Result<std::optional<BatchPlace>> Segment::locate(int64_t offset, uint64_t end, uint64_t begin) {
  if (const std::optional<BatchPlace> found = locate_in_window(offset, end, begin)) return found;
  const Result<OffsetIndex::Around> entries = entries_around(offset);
  if (!entries) return std::unexpected(entries.error());
  return locate_near(*entries, offset, end, begin);
}

std::optional<BatchPlace> Segment::locate_in_window(int64_t offset, uint64_t end, uint64_t begin) {
  const std::optional<BatchPlace> found = window_ != nullptr ? window_->locate(offset) : std::nullopt;
  return found && found->position >= begin && found->position + found->size <= end ? found : std::nullopt;
}

// An index that is too short, or not what the batches say, costs time, never records.
Result<OffsetIndex::Around> Segment::entries_around(int64_t offset) {
  Result<OffsetIndex::Around> entries = offset_index_.around(offset_index_path(), offset);
  if (!entries && entries.error().code == EBADMSG) entries = OffsetIndex::Around{{base_offset_, 0}, std::nullopt};
  return entries;
}

Result<std::optional<BatchPlace>> Segment::locate_near(const OffsetIndex::Around& entries, int64_t offset, uint64_t end,
                                                       uint64_t begin) {
  Result<FileFd> fd = file();
  if (!fd) return std::unexpected(fd.error());
  const auto& [floor, next] = entries;
  // The search stays between two damaged spans.
  const auto later = std::ranges::upper_bound(damage, offset, {}, &DamagedSpan::end_offset);
  if (later != damage.end() && offset < later->first_offset) end = std::min(end, later->begin);
  if (later != damage.begin()) begin = std::max(begin, std::prev(later)->end);
  if (begin >= end) return std::nullopt;
  const OffsetIndexEntry first{begin == 0 ? base_offset_ : INT64_MAX, static_cast<uint32_t>(begin)};
  if (floor.position < begin) return locate_from(*fd, first, offset, end);
  // Batches larger than index.interval.bytes have an entry each, and who reads on asks for what follows one.
  if (next && offset == floor.offset + 1) {
    if (auto found = locate_at(*fd, *next, offset, end); !found || *found) return found;
  }
  auto found = locate_from(*fd, floor, offset, end);
  bool misled = !found && found.error().code == EBADMSG && floor.position > 0;
  if (!misled) return found;
  // An entry of a batch that lies after `end` may well be right.
  if (floor.position < end || floor.position >= size_) index_misled_ = true;
  return locate_from(*fd, first, offset, end);
}

// The entry's own batch, if that begins with `offset`.
Result<std::optional<BatchPlace>> Segment::locate_at(FileFd fd, const OffsetIndexEntry& entry, int64_t offset,
                                                     uint64_t end) {
  HeaderReader headers(files_, fd, entry.position, end);
  ReadStep step = headers.just_next();
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  if (step != ReadStep::kBatch) return std::nullopt;
  if (headers.header().base_offset() != offset || headers.header().last_offset() != entry.offset) return std::nullopt;
  return BatchPlace{offset, entry.offset, entry.position, headers.size()};
}

// EBADMSG: no batches lie there, or not the one that the entry speaks of.
Result<std::optional<BatchPlace>> Segment::locate_from(FileFd fd, const OffsetIndexEntry& from,
                                                       int64_t offset, uint64_t end) {
  HeaderReader headers(files_, fd, from.position, end);
  ReadStep step = headers.next();
  // An entry has the position of the first batch of an append and, as Apache Kafka wrote it before 4.0, the last
  // offset of its last batch.
  bool other = from.position > 0 && step == ReadStep::kBatch &&
               ((headers.header().base_offset() > offset && from.offset != INT64_MAX) ||
                headers.header().last_offset() > from.offset || headers.header().base_offset() < base_offset_);
  if (other || (from.position > 0 && step == ReadStep::kEnd)) return sys_error(EBADMSG);
  int64_t expected = from.position > 0 && step == ReadStep::kBatch ? headers.header().base_offset() : base_offset_;
  while (step == ReadStep::kBatch) {
    const proto::BatchView header = headers.header();
    const BatchPlace place{header.base_offset(), header.last_offset(), headers.position(), headers.size()};
    const int64_t end_without_gap = proto::wrapping_add(expected, int64_t{header.last_offset_delta()} + 1);
    const bool reaches = place.last_offset >= offset;
    if (reaches && end_without_gap > offset) return place;
    step = headers.next();
    // No CRC covers a base offset. A raised one must not capture the readers of the batches after it.
    const bool displaced = step == ReadStep::kBatch && headers.header().base_offset() == end_without_gap;
    if (reaches && !displaced && step != ReadStep::kFailed) return place;
    expected = displaced ? end_without_gap : proto::wrapping_add(place.last_offset, 1);
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  if (step == ReadStep::kBad) return sys_error(EBADMSG);
  return std::nullopt;
}

Result<TimeIndexEntry> Segment::largest_timestamp() {
  if (Status loaded = load_timestamps(); !loaded) return std::unexpected(loaded.error());
  return largest_;
}

Result<std::optional<int64_t>> Segment::next_offset() {
  if (written_ == 0) return base_offset_;
  // A small file is read faster than its index is opened: a start looks at every partition.
  constexpr uint64_t kSmall = 4096;
  Result<OffsetIndexEntry> from = OffsetIndexEntry{base_offset_, 0};
  if (written_ > kSmall) from = offset_index_.last(path(kOffsetIndexSuffix));
  if (!from) return std::unexpected(from.error());
  Result<FileFd> fd = file();
  if (!fd) return std::unexpected(fd.error());
  HeaderReader headers(files_, *fd, from->position, written_);
  int64_t next = base_offset_;
  bool any = false;
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    next = headers.header().next_offset();
    any = true;
    note_records(headers.header());
  }
  if (step != ReadStep::kEnd) records_end.reset();
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  if (step == ReadStep::kBad || !any) return std::optional<int64_t>();
  return next;
}

}  // namespace pelton::storage
