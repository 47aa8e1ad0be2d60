// Segment: checking the offset index and the time index against the batches, and rebuilding them at run time.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>

#include "reactor/base/log.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

// Reading a header costs the batch's size, but never more than one page-sized read.
constexpr uint64_t kMaxHeaderCost = 4096;
// What the check of a segment's index ends counts as, and how far it follows the batches after an entry.
constexpr uint64_t kEndCheckCost = uint64_t{256} << 10;
constexpr uint32_t kEndCheckEntries = 512;

uint64_t header_cost(const HeaderReader& headers) { return std::min<uint64_t>(headers.size(), kMaxHeaderCost); }

}  // namespace

bool Segment::indexes_suspect() const {
  return !has_damage_ && (index_misled_ || offset_index_.file().damaged() || time_index_.file().damaged());
}

// Apache Kafka before 4.0 wrote one entry for an append of several batches: the position of its first batch and the
// last offset of its last one.
Result<bool> Segment::verify(const OffsetIndexEntry& entry) {
  if (entry.position >= written_ && entry.position < size_) return true;  // The batch is still queued.
  Result<FileFd> fd = file();
  if (!fd) return std::unexpected(fd.error());
  HeaderReader headers(files_, *fd, entry.position, written_);
  ReadStep step = headers.just_next();
  while (step == ReadStep::kBatch && headers.header().last_offset() < entry.offset) step = headers.next();
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  bool right = step == ReadStep::kBatch && headers.header().last_offset() == entry.offset;
  if (!right) index_misled_ = true;
  return right;
}

Result<bool> Segment::verify(const TimeIndexEntry& entry) {
  Result<std::optional<uint64_t>> position = position_of(entry);
  if (!position) return std::unexpected(position.error());
  return position->has_value();
}

// Returns where the entry's batch begins, or nullopt if no batch has the entry's offset and timestamp.
Result<std::optional<uint64_t>> Segment::position_of(const TimeIndexEntry& entry) {
  Result<std::optional<BatchPlace>> place = locate(entry.offset, written_);
  if (!place && place.error().code != EBADMSG) return std::unexpected(place.error());
  if (place && *place && (*place)->base_offset <= entry.offset) {
    Result<FileFd> fd = file();
    if (!fd) return std::unexpected(fd.error());
    HeaderReader headers(files_, *fd, (*place)->position, written_);
    ReadStep step = headers.just_next();
    if (step == ReadStep::kFailed) return std::unexpected(headers.error());
    if (step == ReadStep::kBatch && headers.header().max_timestamp() == entry.timestamp) return (*place)->position;
  }
  // The entry of a batch that is still queued cannot be checked yet.
  bool queued = place && !*place && size_ > written_;
  if (!queued) index_misled_ = true;
  return std::nullopt;
}

Result<uint64_t> Segment::position_for_timestamp(int64_t timestamp) {
  Result<TimeIndexEntry> from = time_index_.lookup(path(kTimeIndexSuffix), timestamp);
  if (!from && from.error().code != EBADMSG) return std::unexpected(from.error());
  if (!from || from->timestamp < 0) return 0;
  Result<std::optional<uint64_t>> position = position_of(*from);
  if (!position) return std::unexpected(position.error());
  return position->value_or(0);
}

// Looks at a bounded number of batches from `position` on.
Result<bool> Segment::none_newer(uint64_t position, int64_t timestamp) {
  Result<FileFd> fd = file();
  if (!fd) return std::unexpected(fd.error());
  HeaderReader headers(files_, *fd, position, written_);
  for (uint64_t cost = 0; cost < kEndCheckCost; cost += header_cost(headers)) {
    ReadStep step = headers.next();
    if (step == ReadStep::kFailed) return std::unexpected(headers.error());
    if (step != ReadStep::kBatch) return step == ReadStep::kEnd;
    if (headers.header().max_timestamp() > timestamp) return false;
  }
  return true;
}

// Padding, truncation and a file from another segment all show at the end of an index. Other entries are verified by
// the lookups that use them.
Result<bool> Segment::indexes_plausible() {
  std::string time_path = path(kTimeIndexSuffix);
  Result<TimeIndexEntry> newest = time_index_.last(time_path);
  if (!newest) return std::unexpected(newest.error());
  Result<OffsetIndexEntry> last = offset_index_.last(offset_index_path());
  if (!last) return std::unexpected(last.error());
  const IndexFile& offsets = offset_index_.file();
  const IndexFile& times = time_index_.file();
  if (written_ == 0) return offsets.entries() == 0 && times.entries() == 0;
  if (offsets.missing() || times.missing() || indexes_suspect()) return false;

  Result<bool> right = offset_index_.ascends(offset_index_path(), kEndCheckEntries);
  if (right && *right) right = time_index_.ascends(time_path, kEndCheckEntries);
  if (right && *right && offsets.entries() > 0) right = verify(*last);
  if (!right || !*right) return right;
  Result<std::optional<uint64_t>> position = times.entries() > 0 ? position_of(*newest) : uint64_t{0};
  if (!position) return std::unexpected(position.error());
  if (!*position) return false;
  right = none_newer(**position, newest->timestamp);
  if (right && *right && last->position > **position) right = none_newer(last->position, newest->timestamp);
  if (right && *right) largest_ = last_time_entry_ = *newest;
  return right;
}

Status Segment::check_indexes(uint64_t& budget) {
  if (!timestamps_loaded_ && !indexes_suspect()) {
    if (budget == 0) return {};
    Result<bool> plausible = indexes_plausible();
    if (!plausible && plausible.error().code != EBADMSG) return std::unexpected(plausible.error());
    budget -= std::min(budget, kEndCheckCost);
    timestamps_loaded_ = plausible.value_or(false);
    if (!timestamps_loaded_) index_misled_ = true;
  }
  return indexes_suspect() ? walk_headers(budget) : Status();
}

Status Segment::load_timestamps() {
  uint64_t budget = UINT64_MAX;
  return timestamps_loaded_ ? Status() : check_indexes(budget);
}

// This follows the rules of note_append().
void Segment::Walk::add(const proto::BatchView& batch, int32_t index_interval_bytes) {
  if (batch.max_timestamp() > largest.timestamp) largest = {batch.max_timestamp(), batch.last_offset()};
  if (bytes_since_index_entry > static_cast<uint64_t>(index_interval_bytes)) {
    offsets.push_back({batch.last_offset(), position});
    add_time_entry();
    bytes_since_index_entry = 0;
  }
  position += batch.size();
  bytes_since_index_entry += batch.size();
}

void Segment::Walk::add_time_entry() {
  if (largest.timestamp > (times.empty() ? -1 : times.back().timestamp)) times.push_back(largest);
}

Status Segment::walk_headers(uint64_t& budget) {
  if (budget == 0) return {};
  Result<FileFd> fd = file();
  if (!fd) return std::unexpected(fd.error());
  if (!walk_) {
    walk_ = std::make_unique<Walk>();
    walk_->largest = {-1, base_offset_};
  }
  HeaderReader headers(files_, *fd, walk_->position, written_);
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    walk_->add(headers.header(), index_interval_bytes_);
    budget -= std::min(budget, header_cost(headers));
    if (budget == 0) return {};
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers.error());
  // Queued batches have index entries but are not in the file. A later call finishes the walk.
  if (size_ > written_) return {};
  if (step == ReadStep::kBad) {
    if (Status stopped = stop_at_damage(*walk_); !stopped) return stopped;
  } else if (indexes_suspect() || walk_->largest.timestamp != largest_.timestamp) {
    replace_indexes(*walk_);
  }
  walk_.reset();
  timestamps_loaded_ = timestamps_confirmed_ = true;
  return {};
}

void Segment::replace_indexes(Walk& walk) {
  walk.add_time_entry();
  offset_index_.file().start_over();
  time_index_.file().start_over();
  for (const OffsetIndexEntry& entry : walk.offsets) offset_index_.append(entry.offset, entry.position);
  for (const TimeIndexEntry& entry : walk.times) time_index_.maybe_append({}, entry);
  largest_ = last_time_entry_ = walk.largest;
  bytes_since_index_entry_ = walk.bytes_since_index_entry;
  index_misled_ = false;
  touched_ = true;
  log_warn("Rebuilt the indexes of {}, which were missing or damaged", path(kLogSuffix));
  // Lookups use the entries in memory until a retention check or the shutdown writes them.
}

// The indexes stay as they are, because only they lead to the batches after the damage.
Status Segment::stop_at_damage(const Walk& walk) {
  if (!timestamps_loaded_) {
    Result<TimeIndexEntry> newest = time_index_.last(path(kTimeIndexSuffix));
    if (!newest && newest.error().code != EBADMSG) return std::unexpected(newest.error());
    if (newest) largest_ = last_time_entry_ = *newest;
  }
  if (walk.largest.timestamp > largest_.timestamp) largest_ = walk.largest;
  has_damage_ = true;
  log_warn(
      "{}: the bytes at position {} are damaged or in an unknown format, and consumers may fail there. Restore the "
      "file from a copy, or stop the broker and run 'pelton-cli log repair' on the partition's directory",
      path(kLogSuffix), walk.position);
  return {};
}

// The file's modification time stands in for timestamps that are absent or that damage hides.
Result<std::optional<int64_t>> Segment::newest_ms() const {
  if (largest_.timestamp >= 0 && !has_damage_) return largest_.timestamp;
  Result<int64_t> modified = modified_ms();
  if (!modified) return std::unexpected(modified.error());
  return std::max(*modified, largest_.timestamp);
}

Result<std::optional<int64_t>> Segment::indexed_newest_ms(uint64_t& budget) {
  if (Status indexed = timestamps_loaded_ ? Status() : check_indexes(budget); !indexed) {
    return std::unexpected(indexed.error());
  }
  return timestamps_loaded_ ? newest_ms() : std::nullopt;
}

Result<std::optional<int64_t>> Segment::confirmed_newest_ms(uint64_t& budget) {
  Status done = timestamps_loaded_ ? Status() : check_indexes(budget);
  if (done && timestamps_loaded_ && !timestamps_confirmed_) done = walk_headers(budget);
  if (!done) return std::unexpected(done.error());
  return timestamps_confirmed_ ? newest_ms() : std::nullopt;
}

}  // namespace pelton::storage
