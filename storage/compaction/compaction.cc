#include "storage/compaction/compaction.h"

namespace pelton::storage {
namespace {

constexpr uint64_t kStepBytes = 4 << 20;
constexpr size_t kWriteBytes = 1 << 20;
// Of all transaction indexes together: a round with more aborted transactions fails.
constexpr size_t kMostAborted = size_t{4} << 20;

}  // namespace

Compaction::Writing::Writing(FileSystem& files, OpenFile opened, int64_t base_offset)
    : file(std::move(opened)),
      offsets(files, blocks, base_offset),
      times(files, blocks, base_offset),
      aborted(files, blocks),
      largest{-1, base_offset},
      last_time{-1, base_offset} {
  offsets.file().start_empty();
  times.file().start_empty();
  aborted.file().start_empty();
}

// As Segment::note_append does.
void Compaction::Writing::note(const proto::BatchView& batch, int32_t index_interval_bytes) {
  if (batch.max_timestamp() > largest.timestamp) largest = {batch.max_timestamp(), batch.last_offset()};
  if (since_entry > static_cast<uint64_t>(index_interval_bytes)) {
    offsets.append(batch.last_offset(), size);
    if (times.maybe_append(last_time, largest)) last_time = largest;
    since_entry = 0;
  }
  size += batch.size();
  since_entry += batch.size();
}

Compaction::Compaction(CompactionPlan plan) : plan_(std::move(plan)), files_(*plan_.files) {}

std::string Compaction::path(int64_t base_offset, const char* suffix) const {
  return *plan_.directory + "/" + segment_file_name(base_offset, suffix);
}

// A disk may be full of it.
Compaction::Step Compaction::fail(SysError error) {
  error_ = error;
  if (writing_) {
    writing_.reset();
    (void)files_.unlink(path(plan_.segments[at_].base_offset, kLogSuffix) + kCleanedSuffix);
  }
  return Step::kFailed;
}

Compaction::Step Compaction::fail_to_read(SysError error) {
  read_failed_ = true;
  return fail(error);
}

// One that fails ends the round.
Status Compaction::note_sync(Status outcome) {
  sync_failed_ = !outcome;
  return outcome;
}

Compaction::Step Compaction::run() {
  if (!cleaner_) return read_aborted();
  if (indexing_) return index_some();
  return writing_ ? rewrite_some() : begin_segment();
}

size_t Compaction::count_moved(size_t bytes) {
  bytes_moved_ += bytes;
  return bytes;
}

Compaction::Step Compaction::read_aborted() {
  std::vector<AbortedTransaction> all = std::move(plan_.aborted);
  for (const CompactionPlan::Source& source : plan_.segments) {
    auto aborted = read_transaction_index(files_, path(source.base_offset, kTransactionIndexSuffix));
    if (!aborted) return fail_to_read(aborted.error());
    if (all.size() + aborted->size() > kMostAborted) return fail({ENOMEM});
    all.insert(all.end(), aborted->begin(), aborted->end());
  }
  cleaner_.emplace(plan_, std::move(all));
  return Step::kMore;
}

Status Compaction::open_source() {
  const CompactionPlan::Source& source = plan_.segments[at_];
  Result<OpenFile> file = OpenFile::open(files_, path(source.base_offset, kLogSuffix), OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  reading_ = std::make_unique<Reading>(files_, std::move(*file), source.size);
  return {};
}

Compaction::Step Compaction::index_some() {
  for (uint64_t done = 0; done < kStepBytes;) {
    if (!reading_) {
      // The last one that begins before what is dirty, and those behind it.
      while (at_ + 1 < plan_.segments.size() && plan_.segments[at_ + 1].base_offset <= plan_.dirty_from) ++at_;
      Status opened = open_source();
      if (!opened && opened.error().code != ENOENT) return fail_to_read(opened.error());
    }
    // Retention may have deleted it, with all before it.
    ReadStep step = reading_ ? reading_->batches.next() : ReadStep::kEnd;
    if (step == ReadStep::kFailed) return fail_to_read(reading_->batches.error());
    if (step == ReadStep::kBad) return fail({EBADMSG});
    Result<bool> more = true;
    if (step == ReadStep::kBatch) {
      more = cleaner_->index(proto::BatchView(reading_->batches.batch()));
      if (!more) return fail(more.error());
      done += count_moved(reading_->batches.batch().size());
      if (*more) continue;
    }
    reading_.reset();
    if (*more && ++at_ < plan_.segments.size()) continue;
    indexing_ = false;
    at_ = 0;
    return Step::kMore;
  }
  return Step::kMore;
}

// Of the segments before, when one was put in place since the last time. Those of earlier rounds count too.
Status Compaction::sync_names() {
  if (names_synced_) return {};
  Status synced = note_sync(files_.sync_directory(*plan_.directory));
  names_synced_ = synced.has_value();
  return synced;
}

Compaction::Step Compaction::begin_segment() {
  reading_.reset();
  if (at_ == plan_.segments.size() || plan_.segments[at_].base_offset >= clean_end()) return Step::kDone;
  if (Status synced = sync_names(); !synced) return fail(synced.error());
  if (Status opened = open_source(); !opened) {
    if (opened.error().code != ENOENT) return fail_to_read(opened.error());
    // Deleted. That has to be on stable storage too before tombstones behind it go.
    ++at_;
    names_synced_ = false;
    return Step::kMore;
  }
  int64_t base = plan_.segments[at_].base_offset;
  for (const char* suffix : kCleanedFiles) {
    Status removed = files_.unlink(path(base, suffix) + kCleanedSuffix);
    if (!removed && removed.error().code != ENOENT) return fail(removed.error());
  }
  Result<OpenFile> file = OpenFile::open(files_, path(base, kLogSuffix) + kCleanedSuffix, OpenMode::kCreateNew);
  if (!file) return fail(file.error());
  writing_ = std::make_unique<Writing>(files_, std::move(*file), base);
  return Step::kMore;
}

Compaction::Step Compaction::rewrite_some() {
  uint64_t size = plan_.segments[at_].size;
  for (uint64_t done = 0; done < kStepBytes;) {
    ReadStep step = reading_->batches.next();
    if (step == ReadStep::kEnd) return end_segment();
    if (step == ReadStep::kFailed) return fail_to_read(reading_->batches.error());
    if (step == ReadStep::kBad) return fail({EBADMSG});
    Bytes batch = reading_->batches.batch();
    bool last = reading_->batches.position() + batch.size() == size;
    if (Status wrote = rewrite_batch(batch, last); !wrote) return fail(wrote.error());
    done += count_moved(batch.size());
  }
  return Step::kMore;
}

Status Compaction::rewrite_batch(Bytes bytes, bool last) {
  size_t start = writing_->buffer.size();
  Result<bool> changed = cleaner_->clean(proto::BatchView(bytes), last, writing_->buffer);
  if (!changed) return std::unexpected(changed.error());
  writing_->changed = writing_->changed || *changed;
  for (const AbortedTransaction& aborted : cleaner_->take_aborted()) writing_->aborted.append(aborted);
  if (writing_->buffer.size() == start) return {};
  writing_->note(proto::BatchView(Bytes(writing_->buffer).subspan(start)), plan_.index_interval_bytes);
  // Delete horizons take room, and codecs may do worse than the producer's. The round cannot go on behind the old
  // segment: tombstones that go would bring back what is in it.
  if (writing_->size > plan_.max_segment_bytes) return sys_error(EFBIG);
  return write(false);
}

Status Compaction::write(bool all) {
  std::vector<uint8_t>& buffer = writing_->buffer;
  if (buffer.empty() || (!all && buffer.size() < kWriteBytes)) return {};
  iovec piece{buffer.data(), buffer.size()};
  if (Status wrote = files_.pwritev(writing_->file.fd(), &piece, 1, writing_->written); !wrote) return wrote;
  files_.start_writeback(writing_->file.fd(), writing_->written, buffer.size());
  writing_->written += count_moved(buffer.size());
  buffer.clear();
  return {};
}

// Not synced: after a crash they are held against the log, and made again.
Status Compaction::write_indexes() {
  int64_t base = plan_.segments[at_].base_offset;
  (void)writing_->times.maybe_append(writing_->last_time, writing_->largest);
  Status wrote = writing_->offsets.file().flush(path(base, kOffsetIndexSuffix) + kCleanedSuffix, true);
  return wrote ? writing_->times.file().flush(path(base, kTimeIndexSuffix) + kCleanedSuffix, true) : wrote;
}

// Synced: no recovery looks at it again.
Status Compaction::write_aborted() {
  if (writing_->aborted.file().entries() == 0) return {};
  std::string name = path(plan_.segments[at_].base_offset, kTransactionIndexSuffix) + kCleanedSuffix;
  if (Status wrote = writing_->aborted.file().flush(name, true); !wrote) return wrote;
  Result<OpenFile> file = OpenFile::open(files_, name, OpenMode::kReadWrite);
  return file ? note_sync(files_.sync(file->fd())) : Status(std::unexpected(file.error()));
}

// A recovery that began with one of them would wait for the markers that went.
Status Compaction::forget_snapshots() {
  if (!cleaner_->take_markers_went()) return {};
  for (int64_t offset : plan_.snapshots) {
    if (offset > plan_.segments[at_].base_offset) break;
    Status removed = files_.unlink(path(offset, kSnapshotSuffix));
    if (!removed && removed.error().code != ENOENT) return removed;
  }
  return note_sync(files_.sync_directory(*plan_.directory));
}

Compaction::Step Compaction::end_segment() {
  if (!writing_->changed) {
    writing_.reset();
    Status removed = files_.unlink(path(plan_.segments[at_].base_offset, kLogSuffix) + kCleanedSuffix);
    if (!removed) return fail(removed.error());
    ++at_;
    return Step::kMore;
  }
  if (Status wrote = write(true); !wrote) return fail(wrote.error());
  if (Status synced = note_sync(files_.sync(writing_->file.fd())); !synced) return fail(synced.error());
  if (Status wrote = write_indexes(); !wrote) return fail(wrote.error());
  if (Status wrote = write_aborted(); !wrote) return fail(wrote.error());
  if (Status forgotten = forget_snapshots(); !forgotten) return fail(forgotten.error());
  rewritten_ = {plan_.segments[at_].base_offset, writing_->size};
  writing_.reset();
  ++at_;
  names_synced_ = false;
  // The old file stays open until the next step: who closes it last frees its blocks.
  return Step::kRewritten;
}

}  // namespace pelton::storage
