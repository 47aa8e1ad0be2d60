#include "storage/log/repair/lost_markers.h"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <iterator>

#include "proto/records/batch_builder.h"
#include "storage/compaction/cleaned_transactions.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/transaction_index.h"
#include "storage/log/replay/transaction_replay.h"
#include "storage/segment/damage_survey.h"

namespace pelton::storage {
namespace {

std::optional<int64_t> offset_of_file(const std::string& name, const char* suffix) {
  const std::optional<int64_t> offset = parse_number<int64_t>(name.substr(0, name.find('.')));
  return offset && *offset >= 0 && name == segment_file_name(*offset, suffix) ? offset : std::nullopt;
}

bool has_whole_abort_entries(FileSystem& files, const std::string& path) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  return file && files.size(file->fd()).value_or(1) % TransactionIndex::kEntrySize == 0;
}

// A removed file and damage that the log does not know of yet only end the walk, because no marker can be read there.
Status walk_intact_headers(FileSystem& files, const std::string& directory, const MarkerSearch::Source& segment,
                           const std::function<void(const proto::BatchView&)>& visit) {
  const auto unless_damage = [](SysError error) {
    return error.code == ENOENT || error.code == EIO || error.code == EBADMSG ? Status() : std::unexpected(error);
  };
  const std::string path = directory + "/" + segment_file_name(segment.base_offset, kLogSuffix);
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return unless_damage(file.error());
  IntactHeaders headers(files, file->fd(), segment.size, segment.damage);
  std::vector<uint8_t> control;
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch; step = headers.next()) {
    const Result<proto::BatchView> batch = with_control_record(files, file->fd(), *headers, control);
    if (!batch) return unless_damage(batch.error());
    visit(*batch);
  }
  return step == ReadStep::kFailed ? unless_damage(headers->error()) : Status();
}

}  // namespace

LostMarkers::LostMarkers(FileSystem& files, std::string directory, const std::vector<std::string>& file_names)
    : files_(files), directory_(std::move(directory)) {
  for (const std::string& name : file_names) {
    if (const auto offset = offset_of_file(name, kSnapshotSuffix)) snapshots_.insert(*offset);
    const auto base = offset_of_file(name, kTransactionIndexSuffix);
    if (!base) continue;
    const std::string path = directory_ + "/" + name;
    const auto entries = read_transaction_index(files_, path);
    if (!entries || !has_whole_abort_entries(files_, path)) unreliable_indexes_.insert(*base);
    for (const auto& entry : entries.value_or(std::vector<AbortedTransaction>())) {
      aborted_[{entry.producer_id, entry.last_offset}] = entry.first_offset;
    }
  }
}

// A broker writes the indexes of a segment before the snapshot that follows it. A hole without bytes, or with a
// snapshot in it, may be a missing segment, whose transaction index may be missing too.
void LostMarkers::add_hole(OffsetRange hole, int64_t segment_base, bool has_bytes) {
  if (hole.end <= hole.begin) return;
  const int64_t snapshot = next_snapshot(hole.begin + (hole.begin == segment_base ? 1 : 0));
  lost_[hole.begin] = {hole.end, segment_base, has_bytes && snapshot != INT64_MAX && snapshot >= hole.end};
}

int64_t LostMarkers::next_snapshot(int64_t offset) const {
  const auto found = snapshots_.lower_bound(offset);
  return found == snapshots_.end() ? INT64_MAX : *found;
}

const ProducerState* LostMarkers::snapshot_at(int64_t offset) {
  if (std::exchange(snapshot_offset_, offset) != offset) {
    const auto bytes =
        read_file(files_, directory_ + "/" + segment_file_name(offset, kSnapshotSuffix), kMaxSnapshotBytes);
    snapshot_ = bytes ? decode_producer_snapshot(as_bytes(*bytes)) : std::nullopt;
  }
  return snapshot_ ? &*snapshot_ : nullptr;
}

int64_t LostMarkers::start_before(int64_t offset) {
  for (auto each = std::make_reverse_iterator(snapshots_.upper_bound(offset)); each != snapshots_.rend(); ++each) {
    const ProducerState* state = snapshot_at(*each);
    if (state == nullptr) continue;
    state->for_each([&](int64_t producer, const ProducerEntry& entry) {
      if (entry.transaction_first_offset >= 0) open_[producer] = {*each - 1, entry.last_timestamp, entry.epoch};
    });
    return *each;
  }
  return 0;
}

// An index that lacks a surviving abort marker may lack the lost ones too. Compaction removes an entry only together
// with the transaction's records, and then gives the marker a delete horizon.
void LostMarkers::check_index(int64_t segment_base, const proto::BatchView& batch) {
  if (!batch.control() || batch.has_delete_horizon() || marker_type(batch) != proto::ControlType::kAbort) return;
  if (!aborted_.contains({batch.producer_id(), batch.base_offset()})) unreliable_indexes_.insert(segment_base);
}

void LostMarkers::take(const proto::BatchView& batch) {
  if (!batch.has_producer_id() || batch.count() == 0) return;
  if (batch.control() && !marker_type(batch)) return;
  if (auto open = open_.extract(batch.producer_id())) {
    // A marker has the epoch of its transaction or the next one.
    const bool next_transaction =
        !batch.transactional() || batch.producer_epoch() > open.mapped().epoch + (batch.control() ? 1 : 0);
    settle(batch.producer_id(), open.mapped(), batch.base_offset(), next_transaction);
  }
  if (batch.transactional() && !batch.control()) {
    open_[batch.producer_id()] = {batch.last_offset(), batch.max_timestamp(), batch.producer_epoch()};
  }
}

void LostMarkers::finish(int64_t end) {
  for (const auto& [producer, open] : open_) settle(producer, open, end, false);
}

// Returns whether the first valid snapshot from `offset` on shows that the transaction has ended before `limit`.
bool LostMarkers::ended_by_snapshot(int64_t producer, const Open& open, int64_t offset, int64_t limit) {
  for (auto each = snapshots_.lower_bound(offset); each != snapshots_.end(); ++each) {
    const ProducerState* state = snapshot_at(*each);
    if (state == nullptr) continue;
    const std::optional<ProducerEntry> entry = state->find(producer);
    const int64_t first = entry ? entry->transaction_first_offset : -1;
    return first < 0 ? *each <= limit : first > open.last_offset && first <= limit;
  }
  return false;
}

// Decides whether the transaction has ended in a hole before `limit`, which is the producer's next batch.
void LostMarkers::settle(int64_t producer, const Open& open, int64_t limit, bool ended) {
  using enum Decision::Kind;
  const auto first = lost_.upper_bound(open.last_offset);
  const auto end = lost_.lower_bound(limit);
  if (first == lost_.end() || first->first >= limit) return;
  std::optional<int64_t> place;
  const auto decide = [&](Decision::Kind kind) {
    decisions_.push_back({kind, producer, open.last_offset, first->second.segment_base, place.value_or(-1)});
  };
  bool aborted = false;
  if (const auto next = aborted_.upper_bound({producer, open.last_offset});
      next != aborted_.end() && next->first.first == producer) {
    const auto [marker_offset, first_offset] = std::pair(next->first.second, next->second);
    aborted = first_offset <= open.last_offset;
    if (aborted && marker_offset >= limit) return;
    if (aborted && is_free(marker_offset)) place = marker_offset;
    ended = ended || place || (!aborted && first_offset <= limit);
  }
  if (!ended && !ended_by_snapshot(producer, open, std::prev(end)->second.end_offset, limit)) {
    return decide(limit == INT64_MAX ? kStaysOpen : kContinues);
  }
  for (auto hole = first; hole != end; ++hole) {
    aborted = aborted || !hole->second.aborts_known || unreliable_indexes_.contains(hole->second.segment_base);
    for (int64_t offset = hole->first; !place && offset < hole->second.end_offset; ++offset) {
      if (is_free(offset) && !is_abort(offset)) place = offset;
    }
  }
  if (!place) return decide(kNoPlace);
  // The lowest coordinator epoch cannot fence a coordinator.
  proto::build_end_transaction_marker(
      {.base_offset = *place, .producer_id = producer, .producer_epoch = open.epoch}, open.timestamp,
      aborted ? proto::ControlType::kAbort : proto::ControlType::kCommit, 0, markers_[*place]);
  decide(aborted ? kAborted : kCommitted);
}

bool LostMarkers::is_free(int64_t offset) const {
  const auto after = lost_.upper_bound(offset);
  return after != lost_.begin() && offset < std::prev(after)->second.end_offset && !markers_.contains(offset);
}

// The offset of a known abort marker is reserved for that marker.
bool LostMarkers::is_abort(int64_t offset) const {
  return std::ranges::any_of(open_, [&](const auto& each) { return aborted_.contains({each.first, offset}); });
}

Result<MarkerBatches> MarkerSearch::run(FileSystem& files) const {
  const auto entries = files.list(directory);
  if (!entries) return std::unexpected(entries.error());
  std::vector<std::string> names;
  std::ranges::transform(*entries, std::back_inserter(names), &DirectoryEntry::name);
  LostMarkers lost(files, directory, names);
  for (const OffsetRange& hole : holes) lost.add_hole(hole, segment_base, has_bytes);
  if (const auto own = std::ranges::find(segments, segment_base, &Source::base_offset); own != segments.end()) {
    const auto check = [&](const proto::BatchView& batch) { lost.check_index(segment_base, batch); };
    if (const Status walked = walk_intact_headers(files, directory, *own, check); !walked) {
      return std::unexpected(walked.error());
    }
  }
  const int64_t begin = lost.start_before(holes.front().begin);
  const int64_t end = std::min(lost.next_snapshot(holes.back().end), segments.back().end_offset);
  const auto take = [&](const proto::BatchView& batch) {
    if (batch.base_offset() >= begin && batch.base_offset() < end) lost.take(batch);
  };
  for (const Source& segment : segments) {
    if (segment.end_offset <= begin || segment.base_offset >= end) continue;
    if (const Status walked = walk_intact_headers(files, directory, segment, take); !walked) {
      return std::unexpected(walked.error());
    }
  }
  lost.finish(end);
  return lost.markers();
}

}  // namespace pelton::storage
