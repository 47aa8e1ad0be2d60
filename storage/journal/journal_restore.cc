#include "storage/journal/journal_restore.h"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "proto/records/batch.h"
#include "proto/records/crc32c.h"
#include "storage/file/batch_reader.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/loss_marker.h"
#include "storage/segment/segment.h"
#include "storage/segment/stored_points.h"

namespace pelton::storage {
namespace {

using RestoreKind = RestoreOutcome::Kind;

// The search for the batch before an entry reads this much, and then more until it has reached the second size.
constexpr uint64_t kFirstLookBackBytes = uint64_t{16} << 10;
constexpr uint64_t kMaxLookBackBytes = uint64_t{4} << 20;

// Entries that continue each other are written together, in pieces of about this size.
constexpr size_t kPieceBytes = size_t{1} << 20;
constexpr uint64_t kFileBlockBytes = 4096;

// Reads entries back from their journals.
class PieceReader {
 public:
  struct Piece {
    JournaledBatches batches;
    size_t entries = 0;
  };

  PieceReader(FileSystem& files, StoredEntries stored) : files_(files), stored_(stored) {}

  [[nodiscard]] size_t entries() const { return stored_.in_memory != nullptr ? 1 : stored_.entries.size(); }

  // Returns the entry `first`, extended by those that continue it until it has `min_bytes`.
  Result<Piece> read(size_t first, size_t min_bytes) {
    if (stored_.in_memory != nullptr) return Piece{*stored_.in_memory, 1};
    Piece piece;
    for (const StoredEntry& stored : stored_.entries.subspan(first)) {
      const Result<JournalEntry> entry = read_entry(stored);
      if (!entry) return std::unexpected(entry.error());
      if (piece.entries == 0) {
        piece.batches = JournaledBatches::of(*entry);
      } else if (!piece.batches.extend(*entry)) {
        break;
      }
      ++piece.entries;
      if (piece.batches.bytes.size() >= min_bytes) break;
    }
    return piece;
  }

 private:
  Result<JournalEntry> read_entry(const StoredEntry& stored) {
    if (!file_ || open_index_ != stored.file) {
      Result<OpenFile> file = OpenFile::open(files_, stored_.journals[stored.file], OpenMode::kRead);
      if (!file) return std::unexpected(file.error());
      file_.emplace(std::move(*file));
      open_index_ = stored.file;
    }
    bytes_.resize(stored.length);
    const Result<size_t> got = files_.pread(file_->fd(), bytes_, stored.position);
    if (!got) return std::unexpected(got.error());
    Bytes rest = Bytes(bytes_).first(*got);
    const std::optional<JournalEntry> entry =
        proto::crc32c(rest) == stored.crc ? take_journal_entry(rest) : std::nullopt;
    if (!entry) return sys_error(EIO);
    return *entry;
  }

  FileSystem& files_;
  StoredEntries stored_;
  std::optional<OpenFile> file_;
  uint16_t open_index_ = 0;
  std::vector<uint8_t> bytes_;
};

Status write_batches(FileSystem& files, FileFd file, Bytes batches, uint64_t position) {
  const iovec piece{const_cast<uint8_t*>(batches.data()), batches.size()};
  return files.pwritev(file, &piece, 1, position);
}

// ENODATA distinguishes an unreadable segment, which a refill can replace, from a disk that fails its writes.
std::unexpected<SysError> segment_read_error(SysError error) {
  return sys_error(error.code == EIO ? ENODATA : error.code);
}

class Restorer {
 public:
  Restorer(FileSystem& files, const std::string& directory, StoredEntries stored)
      : files_(files), directory_(directory), pieces_(files, stored) {}

  RestoreOutcome run() {
    has_loss_marker_ = files_.exists(directory_ + "/" + kAcceptLossMarker) && !has_loss_report(files_, directory_);
    Result<RestoreKind> kind = list_segments();
    while (kind == RestoreKind::kRestored && outcome_.done < pieces_.entries()) kind = restore_piece();
    outcome_.kind = kind.value_or(RestoreKind::kFailed);
    if (!kind) outcome_.error = kind.error();
    return std::move(outcome_);
  }

  size_t count_present() {
    size_t count = 0;
    for (const bool listed = list_segments() && !segments_.empty(); listed && count < pieces_.entries(); ++count) {
      const Result<PieceReader::Piece> piece = pieces_.read(count, 0);
      if (!piece) break;
      const JournaledBatches& entry = piece->batches;
      if (entry.next_offset <= *segments_.begin()) continue;
      present_.resize(entry.bytes.size());
      if (!open_segment(entry.segment_base) || files_.pread(file_->fd(), present_, entry.position) != present_.size() ||
          present_ != entry.bytes) {
        break;
      }
    }
    return count;
  }

 private:
  Result<RestoreKind> list_segments() {
    const Result<std::vector<DirectoryEntry>> names = files_.list(directory_);
    if (!names) return std::unexpected(names.error());
    for (const DirectoryEntry& entry : *names) {
      const auto base = parse_number<int64_t>(std::string_view(entry.name).substr(0, entry.name.find('.')));
      if (base && *base >= 0 && entry.name == segment_file_name(*base, kLogSuffix)) segments_.insert(*base);
    }
    return RestoreKind::kRestored;
  }

  Result<RestoreKind> restore_piece() {
    const Result<PieceReader::Piece> piece = pieces_.read(outcome_.done, piece_bytes_);
    if (!piece) return std::unexpected(piece.error());
    const Result<RestoreKind> kind = restore(piece->batches);
    if (kind == RestoreKind::kRestored) {
      outcome_.done += piece->entries;
      outcome_.done_offset = std::max(outcome_.done_offset, piece->batches.next_offset);
    } else if (kind && piece->entries > 1) {
      piece_bytes_ = 0;  // The obstacle may concern only some of the entries, so they are tried one by one.
      return RestoreKind::kRestored;
    }
    return kind;
  }

  Status open_segment(int64_t base) {
    if (file_ && open_base_ == base) return {};
    std::string path = directory_ + "/" + segment_file_name(base, kLogSuffix);
    Result<OpenFile> file = OpenFile::open(files_, path, OpenMode::kReadWrite);
    if (!file) return std::unexpected(file.error());
    file_.emplace(std::move(*file));
    open_base_ = base;
    walked_ = {base, base, 0};
    outcome_.paths.push_back({.path = std::move(path)});
    return {};
  }

  // Without an earlier segment, only the first entry of a log shows that this one has not been deleted.
  Result<RestoreKind> create_segment(const JournaledBatches& entry) {
    const auto later = segments_.upper_bound(entry.segment_base);
    if (later != segments_.end() && *later < entry.next_offset) return RestoreKind::kSuperseded;
    if (later == segments_.begin() && entry.begins != JournalBegins::kLog) return RestoreKind::kRestored;
    if (later != segments_.begin()) {
      if (Status opened = open_segment(*std::prev(later)); !opened) return std::unexpected(opened.error());
      const Result<uint64_t> size = files_.size(file_->fd());
      if (!size) return std::unexpected(size.error());
      const Result<RestoreKind> reached = reach({entry.base_offset, open_base_, *size}, *size, RestoreKind::kDamaged);
      if (reached && walked_.offset > entry.base_offset) return RestoreKind::kSuperseded;
      if (reached != RestoreKind::kRestored) return reached;
    }
    const std::string path = directory_ + "/" + segment_file_name(entry.segment_base, kLogSuffix);
    if (const auto file = OpenFile::open(files_, path, OpenMode::kCreateNew); !file) {
      return std::unexpected(file.error());
    }
    segments_.insert(entry.segment_base);
    return RestoreKind::kRestored;
  }

  Result<RestoreKind> restore(const JournaledBatches& entry) {
    if (entry.begins != JournalBegins::kNothing) {
      // After a kill, the segment's name may be in the page cache only.
      outcome_.paths.push_back({.path = directory_, .is_directory = true});
      const auto created = segments_.contains(entry.segment_base) ? RestoreKind::kRestored : create_segment(entry);
      if (created != RestoreKind::kRestored) return created;
    }
    if (segments_.empty()) return RestoreKind::kDamaged;
    if (entry.next_offset <= *segments_.begin()) return RestoreKind::kRestored;  // It is below the log start.
    const auto later = segments_.upper_bound(entry.segment_base);
    if (later != segments_.end() && *later < entry.next_offset) return RestoreKind::kSuperseded;
    const RestoreKind unconnected = later != segments_.end() ? RestoreKind::kSuperseded : RestoreKind::kDamaged;
    if (!segments_.contains(entry.segment_base)) return unconnected;
    if (Status opened = open_segment(entry.segment_base); !opened) return std::unexpected(opened.error());
    present_.resize(entry.bytes.size());
    const Result<size_t> got = files_.pread(file_->fd(), present_, entry.position);
    if (!got && got.error().code != EIO) return std::unexpected(got.error());
    present_.resize(got.value_or(0));
    if (present_ != entry.bytes) {
      const Result<RestoreKind> checked = check_place(entry, unconnected);
      if (checked != RestoreKind::kRestored) return checked;
      if (std::exchange(has_loss_marker_, false)) {
        const Status removed = discard_loss_marker(files_, directory_, "the journal has records that may be newer");
        if (!removed) return std::unexpected(removed.error());
      }
    }
    // Equal bytes are written too. After a failed sync they may be in pages that are clean but not on the disk.
    const Status wrote =
        got ? write_batches(files_, file_->fd(), entry.bytes, entry.position) : write_unreadable(entry);
    if (!wrote) return std::unexpected(wrote.error());
    walked_ = {entry.next_offset, open_base_, entry.position + entry.bytes.size()};
    return RestoreKind::kRestored;
  }

  // The kernel reads a block before it writes a part of it. The write therefore ends with a whole block if the next
  // entries fill that block, and a partial last block of the file is cut off first.
  Status write_unreadable(const JournaledBatches& entry) {
    const uint64_t block_end = (entry.position + entry.bytes.size() + kFileBlockBytes - 1) & ~(kFileBlockBytes - 1);
    Result<PieceReader::Piece> piece = pieces_.read(outcome_.done, block_end - entry.position);
    const Result<uint64_t> size = piece ? files_.size(file_->fd()) : std::unexpected(piece.error());
    if (!size) return std::unexpected(size.error());
    std::vector<uint8_t>& bytes = piece->batches.bytes;
    bytes.resize(std::min<uint64_t>(bytes.size(), block_end - entry.position));
    const uint64_t last_block = *size & ~(kFileBlockBytes - 1);
    const bool covers_last_block = entry.position <= last_block && *size <= entry.position + bytes.size();
    Status done = covers_last_block ? files_.truncate(file_->fd(), last_block) : Status();
    if (done) done = write_batches(files_, file_->fd(), bytes, entry.position);
    return done ? done : segment_read_error(done.error());
  }

  // Looks backwards for the header of a batch that ends at `place`, so that the rest of the segment need not be read.
  bool follows_batch(const LogPosition& place) {
    std::vector<uint8_t> before;
    for (uint64_t bytes = kFirstLookBackBytes; bytes <= kMaxLookBackBytes && before.size() < place.position;
         bytes *= 16) {
      before.resize(std::min(bytes, place.position));
      const Result<size_t> got = files_.pread(file_->fd(), before, place.position - before.size());
      if (got != before.size()) return !got && got.error().code == EIO;
      for (size_t size = proto::kBatchHeaderSize; size <= before.size(); ++size) {
        const Bytes batch = Bytes(before).last(size);
        if (proto::peek_batch_size(batch) == size && proto::BatchView(batch).next_offset() == place.offset) return true;
      }
    }
    return false;
  }

  // Returns the last known batch boundary at or before `place`.
  LogPosition start_of_walk(const LogPosition& place, uint64_t size) {
    if (place.position <= size && follows_batch(place)) return place;
    const std::optional<ResumePoint> point = find_resume_point(files_, directory_);
    const bool is_closer = point && point->segment_base == open_base_ && walked_.position < point->position &&
                           point->position <= place.position;
    return is_closer ? LogPosition{point->offset, open_base_, point->position} : walked_;
  }

  // Checks that the batches of the open segment, which has `size` bytes, lead to `place`.
  Result<RestoreKind> reach(const LogPosition& place, uint64_t size, RestoreKind unconnected) {
    if (walked_.position > place.position) walked_ = {open_base_, open_base_, 0};
    if (walked_.position < place.position) walked_ = start_of_walk(place, size);
    HeaderReader headers(files_, file_->fd(), walked_.position, size);
    while (walked_.position < place.position) {
      const ReadStep step = headers.next();
      if (step == ReadStep::kFailed) return segment_read_error(headers.error());
      if (step != ReadStep::kBatch) return step == ReadStep::kEnd ? unconnected : RestoreKind::kDamaged;
      walked_ = {headers.header().next_offset(), open_base_, headers.position() + headers.size()};
    }
    const bool reached = walked_.position == place.position && walked_.offset == place.offset;
    return reached ? RestoreKind::kRestored : unconnected;
  }

  // Checks that the batches before the entry lead to it, and that no other valid batch is in its place.
  Result<RestoreKind> check_place(const JournaledBatches& entry, RestoreKind unconnected) {
    const Result<uint64_t> size = files_.size(file_->fd());
    if (!size) return std::unexpected(size.error());
    const Result<RestoreKind> reached = reach({entry.base_offset, open_base_, entry.position}, *size, unconnected);
    if (reached != RestoreKind::kRestored) return reached;
    const Bytes bytes(entry.bytes);
    uint64_t missing_bytes = 0;
    bool readable = true;  // A read that fails can take seconds, so the first one ends the search.
    for (size_t at = 0; at < bytes.size(); at += proto::BatchView(bytes.subspan(at)).size()) {
      const proto::BatchView batch(bytes.subspan(at));
      const bool present =
          at + batch.size() <= present_.size() &&
          std::ranges::equal(Bytes(present_).subspan(at, batch.size()), bytes.subspan(at, batch.size()));
      if (present) continue;
      const Result<bool> other = readable ? holds_other_batch(batch, entry.position + at, *size) : false;
      if (!other && other.error().code != EIO) return std::unexpected(other.error());
      if (other.value_or(false)) return RestoreKind::kSuperseded;
      if (!other) readable = false;
      missing_bytes += batch.size();
    }
    outcome_.missing_bytes += missing_bytes;
    return RestoreKind::kRestored;
  }

  // A batch with the same CRC is this batch with damage in the fields that the CRC does not cover.
  Result<bool> holds_other_batch(const proto::BatchView& batch, uint64_t position, uint64_t size) {
    BatchReader reader(files_, file_->fd(), position, size, proto::kBatchHeaderSize);
    const ReadStep step = reader.next();
    if (step == ReadStep::kFailed) return std::unexpected(reader.error());
    if (step != ReadStep::kBatch) return false;
    const proto::BatchView found(reader.batch());
    return found.crc() != batch.crc() && found.crc() == found.computed_crc();
  }

  FileSystem& files_;
  const std::string& directory_;
  PieceReader pieces_;
  size_t piece_bytes_ = kPieceBytes;
  RestoreOutcome outcome_;
  bool has_loss_marker_ = false;
  std::set<int64_t> segments_;
  std::optional<OpenFile> file_;
  int64_t open_base_ = 0;
  LogPosition walked_;            // The batch headers of the open segment have been followed up to here.
  std::vector<uint8_t> present_;  // This is what the segment has in the place of the current entry.
};

}  // namespace

JournaledBatches JournaledBatches::of(const JournalEntry& entry) {
  return {.segment_base = entry.target.segment_base,
          .position = entry.target.position,
          .base_offset = entry.base_offset,
          .next_offset = entry.next_offset,
          .bytes = {entry.batches.begin(), entry.batches.end()},
          .begins = entry.target.begins};
}

bool JournaledBatches::extend(const JournalEntry& entry) {
  const bool continues = entry.target.segment_base == segment_base && entry.base_offset == next_offset &&
                         entry.target.position == position + bytes.size();
  if (!continues) return false;
  bytes.insert(bytes.end(), entry.batches.begin(), entry.batches.end());
  next_offset = entry.next_offset;
  return true;
}

RestoreOutcome restore_entries(FileSystem& files, const std::string& directory, StoredEntries stored) {
  return Restorer(files, directory, stored).run();
}

size_t count_present_entries(FileSystem& files, const std::string& directory, StoredEntries stored) {
  return Restorer(files, directory, stored).count_present();
}

Result<std::string> keep_entries(FileSystem& files, const std::string& directory, StoredEntries stored) {
  std::string path = directory + "/" + segment_file_name(stored.entries.front().base_offset, ".journal") + kCutSuffix;
  const Result<OpenFile> file = OpenFile::open(files, path + ".tmp", OpenMode::kCreate);
  Status done = file ? files.truncate(file->fd(), 0) : std::unexpected(file.error());
  PieceReader pieces(files, stored);
  for (uint64_t next = 0, position = 0; done && next < pieces.entries();) {
    const Result<PieceReader::Piece> piece = pieces.read(next, kPieceBytes);
    if (!piece) return std::unexpected(piece.error());
    done = write_batches(files, file->fd(), piece->batches.bytes, position);
    next += piece->entries;
    position += piece->batches.bytes.size();
  }
  if (done) done = files.sync(file->fd());
  if (done) done = files.rename(path + ".tmp", path);
  if (done) done = files.sync_directory(directory);
  if (!done) return std::unexpected(done.error());
  return path;
}

}  // namespace pelton::storage
