#include "storage/compaction/cleaned_segment.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

constexpr size_t kWriteBytes = size_t{1} << 20;

}  // namespace

Status remove_cleaned_files(const CompactionPlan& plan, int64_t base_offset) {
  for (const char* suffix : kCleanedFiles) {
    Status removed = plan.files->unlink(plan.path(base_offset, suffix) + plan.output_suffix);
    if (!removed && removed.error().code != ENOENT) return removed;
  }
  return {};
}

Result<std::unique_ptr<CleanedSegment>> CleanedSegment::create(const CompactionPlan& plan, int64_t base_offset,
                                                               RoundReport& report) {
  if (Status removed = remove_cleaned_files(plan, base_offset); !removed) return std::unexpected(removed.error());
  std::string path = plan.path(base_offset, kLogSuffix) + plan.output_suffix;
  Result<OpenFile> file = OpenFile::open(*plan.files, path, OpenMode::kCreateNew);
  if (!file) return std::unexpected(file.error());
  return std::make_unique<CleanedSegment>(plan, base_offset, report, std::move(*file));
}

CleanedSegment::CleanedSegment(const CompactionPlan& plan, int64_t base_offset, RoundReport& report, OpenFile file)
    : plan_(plan),
      report_(report),
      base_offset_(base_offset),
      file_(std::move(file)),
      offsets_(*plan.files, blocks_, base_offset),
      times_(*plan.files, blocks_, base_offset),
      aborted_(*plan.files, blocks_),
      largest_{-1, base_offset},
      last_time_entry_{-1, base_offset} {
  offsets_.file().start_empty();
  times_.file().start_empty();
  aborted_.file().start_empty();
}

// Makes the same entries as Segment::note_append.
void CleanedSegment::index(const proto::BatchView& batch) {
  if (batch.max_timestamp() > largest_.timestamp) largest_ = {batch.max_timestamp(), batch.last_offset()};
  if (bytes_since_entry_ > static_cast<uint64_t>(plan_.index_interval_bytes)) {
    offsets_.append(batch.last_offset(), size_);
    if (times_.maybe_append(last_time_entry_, largest_)) last_time_entry_ = largest_;
    bytes_since_entry_ = 0;
  }
  size_ += batch.size();
  bytes_since_entry_ += batch.size();
}

Status CleanedSegment::append(const proto::BatchView& batch) {
  // A segment can grow, because delete horizons take room and a codec may do worse than the producer's.
  if (size_ + batch.size() > plan_.max_segment_bytes) return sys_error(EFBIG);
  index(batch);
  buffer_.insert(buffer_.end(), batch.bytes().begin(), batch.bytes().end());
  return buffer_.size() < kWriteBytes ? Status() : write_buffer();
}

Status CleanedSegment::append_damaged(Bytes bytes) {
  if (size_ + bytes.size() > plan_.max_segment_bytes) return sys_error(EFBIG);
  size_ += bytes.size();
  bytes_since_entry_ = UINT32_MAX;
  buffer_.insert(buffer_.end(), bytes.begin(), bytes.end());
  return write_buffer();
}

void CleanedSegment::defer(const proto::BatchView& batch) {
  index(batch);
  deferred_to_ = size_;
}

Status CleanedSegment::copy_deferred(FileFd source) {
  std::vector<uint8_t> piece(std::min<uint64_t>(deferred_to_ - deferred_from_, kWriteBytes));
  Result<size_t> got = plan_.files->pread(source, piece, deferred_from_);
  if (!got) return report_.note_read_error(got.error());
  if (*got < piece.size()) return sys_error(ENODATA);
  report_.bytes_moved += piece.size();
  return write(piece, std::exchange(deferred_from_, deferred_from_ + piece.size()));
}

Status CleanedSegment::write(MutableBytes bytes, uint64_t position) {
  if (bytes.empty()) return {};
  iovec piece{bytes.data(), bytes.size()};
  if (Status wrote = plan_.files->pwritev(file_.fd(), &piece, 1, position); !wrote) return wrote;
  report_.bytes_moved += bytes.size();
  return {};
}

Status CleanedSegment::write_buffer() {
  Status wrote = write(buffer_, size_ - buffer_.size());
  buffer_.clear();
  return wrote;
}

Status CleanedSegment::sync_index(const IndexFile& index, const char* suffix) {
  if (index.entries() == 0) return {};
  Result<OpenFile> file = OpenFile::open(*plan_.files, path(suffix), OpenMode::kReadWrite);
  if (!file) return std::unexpected(file.error());
  return report_.note_sync(plan_.files->sync(file->fd()));
}

// Everything is written before the first sync, so that one commit of the file system's journal can cover it all.
Status CleanedSegment::finish() {
  (void)times_.maybe_append(last_time_entry_, largest_);
  has_aborted_ = aborted_.file().entries() > 0;
  Status done = write_buffer();
  if (done) done = offsets_.file().flush(path(kOffsetIndexSuffix), true);
  if (done) done = times_.file().flush(path(kTimeIndexSuffix), true);
  if (done && has_aborted_) done = aborted_.file().flush(path(kTransactionIndexSuffix), true);
  if (done) done = report_.note_sync(plan_.files->sync(file_.fd()));
  if (done) done = sync_index(offsets_.file(), kOffsetIndexSuffix);
  if (done) done = sync_index(times_.file(), kTimeIndexSuffix);
  if (done) done = sync_index(aborted_.file(), kTransactionIndexSuffix);
  return done;
}

}  // namespace pelton::storage
