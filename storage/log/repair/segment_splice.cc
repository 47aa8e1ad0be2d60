#include "storage/log/repair/segment_splice.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <tuple>
#include <utility>

#include "storage/format/own_files.h"
#include "storage/format/placeholders.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

constexpr size_t kMaxRestoredProducers = 4096;

Status write_file_end(FileSystem& files, const std::string& path, uint64_t position, Bytes bytes) {
  const Result<OpenFile> file = OpenFile::open(files, path, position == 0 ? OpenMode::kCreate : OpenMode::kReadWrite);
  if (!file) return std::unexpected(file.error());
  // The bytes of an abandoned attempt may follow.
  if (const Status cut = files.truncate(file->fd(), position); !cut) return cut;
  const iovec piece{const_cast<uint8_t*>(bytes.data()), bytes.size()};
  return files.pwritev(file->fd(), &piece, 1, position);
}

}  // namespace

SegmentSplice::SegmentSplice(std::shared_ptr<const std::string> directory, int32_t index_interval_bytes,
                             int64_t expired_before_ms)
    : expired_before_ms_(expired_before_ms) {
  plan_.directory = std::move(directory);
  plan_.index_interval_bytes = index_interval_bytes;
  plan_.output_suffix = kSplicedSuffix;
}

std::string SegmentSplice::fetched_path() const { return *plan_.directory + "/fetched" + kSplicedSuffix; }

std::string SegmentSplice::aside_path() const { return *plan_.directory + "/damaged" + kSplicedSuffix; }

Status SegmentSplice::store_fetched(FileSystem& files, uint64_t position, Bytes batches) const {
  return write_file_end(files, fetched_path(), position, batches);
}

uint64_t SegmentSplice::remaining_bytes() const {
  uint64_t bytes = 0;
  for (const Piece& piece : pieces_) bytes += piece.end - std::min(piece.begin, piece.end);
  return bytes;
}

void SegmentSplice::set_contents(int64_t base_offset, std::deque<Piece> pieces) {
  base_offset_ = next_offset_ = base_offset;
  pieces_ = std::move(pieces);
}

Status SegmentSplice::step(FileSystem& files, uint64_t max_bytes) {
  if (!output_) {
    plan_.files = &files;
    auto created = CleanedSegment::create(plan_, base_offset_, report_);
    if (!created) return std::unexpected(created.error());
    output_ = std::move(*created);
  }
  for (const uint64_t max_size = written() + max_bytes; !pieces_.empty();) {
    if (written() >= max_size) return {};
    if (Piece& piece = pieces_.front(); piece.begin >= piece.end) {
      pieces_.pop_front();
    } else if (const Status copied = copy_some(files, piece, max_size); !copied) {
      return copied;
    }
  }
  restored_.skipped_by_load = files.exists(plan_.path(base_offset_, kReplaySuffix));
  Status finished = output_->finish();
  if (finished && sets_bytes_aside()) finished = name_cut_file(files);
  done_ = finished.has_value();
  return finished;
}

Status SegmentSplice::copy_some(FileSystem& files, Piece& piece, uint64_t max_size) {
  const bool damaged = piece.kind == Piece::Kind::kDamaged || piece.kind == Piece::Kind::kSetAside;
  const std::string path = piece.kind == Piece::Kind::kFetched ? fetched_path() : plan_.path(base_offset_, kLogSuffix);
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file && !(damaged && file.error().code == ENOENT)) return std::unexpected(file.error());
  const Result<uint64_t> stored = file ? files.size(file->fd()) : uint64_t{0};
  if (!stored) return std::unexpected(stored.error());
  SalvageWindow bytes(files, file ? file->fd() : -1, std::min(piece.end, *stored));
  Status copied;
  while (copied && piece.begin < piece.end && written() < max_size) {
    if (piece.kind == Piece::Kind::kSetAside) {
      copied = set_aside(files, bytes, piece);
    } else {
      copied = damaged ? copy_damaged(bytes, piece) : copy_batch(bytes, piece);
    }
  }
  return bytes.failed() ? Status(std::unexpected(bytes.error())) : copied;
}

Status SegmentSplice::copy_batch(SalvageWindow& bytes, Piece& piece) {
  const bool corrects = !piece.corrected_front.empty();
  const size_t length = corrects ? piece.end - piece.begin : intact_size(bytes, piece.begin).value_or(0);
  Bytes stored = bytes.read(piece.begin, length);
  if (stored.size() < proto::kBatchHeaderSize) return sys_error(EBADMSG);
  std::vector<uint8_t> corrected;
  if (corrects) {
    corrected.assign(stored.begin(), stored.end());
    std::ranges::copy(piece.corrected_front, corrected.begin());
    stored = corrected;
  }
  const proto::BatchView batch(stored);
  const bool fits = batch.base_offset() >= next_offset_ && batch.last_offset() >= batch.base_offset() &&
                    batch.last_offset() - base_offset_ <= INT32_MAX;
  if (!fits || (corrects && batch.crc() != batch.computed_crc())) return sys_error(EBADMSG);
  if (corrects || piece.kind == Piece::Kind::kFetched) note_restored(batch);
  next_offset_ = batch.next_offset();
  piece.begin += length;
  const bool is_hole = piece.kind == Piece::Kind::kFetched && !markers_.empty() && is_placeholder(batch);
  return is_hole ? append_with_markers(batch) : output_->append(batch);
}

Status SegmentSplice::append_with_markers(const proto::BatchView& placeholder) {
  const int32_t epoch = placeholder.partition_leader_epoch();
  LeaderEpochs epochs;
  epochs.load(std::vector<LeaderEpochEntry>{{epoch, placeholder.base_offset()}});
  std::vector<uint8_t> bytes;
  int64_t next = placeholder.base_offset();
  for (auto each = markers_.lower_bound(next); each != markers_.lower_bound(placeholder.next_offset()); ++each) {
    append_placeholders(next, each->first, epochs, bytes);
    proto::set_partition_leader_epoch(each->second, epoch);
    bytes.insert(bytes.end(), each->second.begin(), each->second.end());
    next = each->first + 1;
    restored_.needs_replay = true;
  }
  append_placeholders(next, placeholder.next_offset(), epochs, bytes);
  proto::BatchIterator batches(bytes);
  while (const std::optional<proto::BatchView> batch = batches.next()) {
    if (const Status appended = output_->append(*batch); !appended) return appended;
  }
  return {};
}

// The file has 0xff bytes in place of unreadable pages.
Status SegmentSplice::set_aside(FileSystem& files, SalvageWindow& bytes, Piece& piece) {
  const uint64_t left = bytes.size() - std::min(piece.begin, bytes.size());
  const Bytes stored = left > 0 ? bytes.read(piece.begin, std::min(left, SegmentWindow::kWindowBytes)) : Bytes();
  piece.begin = stored.empty() ? piece.end : piece.begin + stored.size();
  if (stored.empty()) return {};
  return write_file_end(files, aside_path(), std::exchange(aside_bytes_, aside_bytes_ + stored.size()), stored);
}

Status SegmentSplice::name_cut_file(FileSystem& files) const {
  const Result<OpenFile> file = OpenFile::open(files, aside_path(), OpenMode::kReadWrite);
  if (!file) return std::unexpected(file.error());
  if (const Status synced = files.sync(file->fd()); !synced) return synced;
  const std::string stem = plan_.path(base_offset_, kLogSuffix) + ".damaged";
  std::string name = stem + kCutSuffix;
  for (int number = 2; files.exists(name); ++number) name = fmt::format("{}.{}{}", stem, number, kCutSuffix);
  return files.rename(aside_path(), name);
}

// Bytes that no replica could replace stay as they are. Unreadable ones may return, so they keep the old file in place.
Status SegmentSplice::copy_damaged(SalvageWindow& bytes, Piece& piece) {
  if (piece.begin >= bytes.size()) {
    // These zeros represent the lost end of the file, so that the next survey finds it again.
    piece.begin = piece.end;
    return output_->append_damaged(std::vector<uint8_t>(proto::kBatchHeaderSize));
  }
  const Bytes stored = bytes.read(piece.begin, std::min(bytes.size() - piece.begin, SegmentWindow::kWindowBytes));
  if (stored.empty() || bytes.is_unreadable(piece.begin, piece.end)) return sys_error(ENODATA);
  piece.begin += stored.size();
  return output_->append_damaged(stored);
}

void SegmentSplice::note_restored(const proto::BatchView& batch) {
  if (batch.transactional() || restored_.last_offsets.size() >= kMaxRestoredProducers) {
    restored_.needs_replay = true;
  } else if (batch.has_producer_id() && batch.max_timestamp() >= expired_before_ms_) {
    restored_.last_offsets[batch.producer_id()] = batch.last_offset();
  }
}

void SegmentSplice::remove_files(FileSystem& files) {
  std::ignore = files.unlink(fetched_path());
  if (sets_bytes_aside()) std::ignore = files.unlink(aside_path());
  if (std::exchange(output_, nullptr)) std::ignore = remove_cleaned_files(plan_, base_offset_);
}

}  // namespace pelton::storage
