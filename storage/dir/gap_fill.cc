#include "storage/dir/gap_fill.h"

#include <algorithm>
#include <optional>

#include "proto/records/batch.h"
#include "storage/file/open_file.h"
#include "storage/file/unsynced_files.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

// A load deletes files whose names end like this.
constexpr const char* kFillSuffix = ".log.fill.tmp";

}  // namespace

std::string GapFill::path(int64_t base_offset, const char* suffix) const {
  return directory_ + "/" + segment_file_name(base_offset, suffix);
}

Status GapFill::write(FileSystem& files, Bytes batches, int64_t gap_begin) {
  size_t written = 0;
  size_t taken = 0;
  proto::BatchIterator each(batches);
  while (const std::optional<proto::BatchView> batch = each.next()) {
    const bool continues = !files_.empty() && files_.back().next_offset == batch->base_offset() &&
                           files_.back().size + (taken - written) + batch->size() <= segment_bytes_;
    if (!continues) {
      if (const Status wrote = append(files, batches.subspan(written, taken - written)); !wrote) return wrote;
      written = taken;
      files_.push_back({.base_offset = batch->base_offset(), .gap_begin = gap_begin});
    }
    files_.back().next_offset = batch->next_offset();
    taken = each.position();
  }
  return append(files, batches.subspan(written, taken - written));
}

Status GapFill::append(FileSystem& files, Bytes batches) {
  if (batches.empty()) return {};
  File& file = files_.back();
  const OpenMode mode = file.size == 0 ? OpenMode::kCreate : OpenMode::kReadWrite;
  const Result<OpenFile> opened = OpenFile::open(files, path(file.base_offset, kFillSuffix), mode);
  if (!opened) return std::unexpected(opened.error());
  // An abandoned attempt may have left a longer file.
  Status wrote = files.truncate(opened->fd(), file.size);
  const iovec piece{const_cast<uint8_t*>(batches.data()), batches.size()};
  if (wrote) wrote = files.pwritev(opened->fd(), &piece, 1, file.size);
  file.size += batches.size();
  return wrote;
}

// The load that follows syncs the directory. Until then, a power loss leaves each gap either filled or visible.
Status GapFill::commit(FileSystem& files) {
  if (const Status removed = remove_markers(files); !removed) return removed;
  for (const File& file : files_) {
    Status done = sync_once(files, {.path = path(file.base_offset, kFillSuffix)});
    if (done) done = put_in_place(files, file);
    if (!done) return done;
  }
  return {};
}

// Segments must never overlap, so the removal is durable before any new file gets its name.
Status GapFill::remove_markers(FileSystem& files) const {
  if (gap_markers_.empty() || files_.empty()) return {};
  for (const OffsetRange& marker : gap_markers_) {
    const auto overlaps = [&](const File& file) {
      return file.base_offset < marker.end && marker.begin < file.next_offset;
    };
    if (std::ranges::none_of(files_, overlaps)) continue;
    for (const char* suffix : {kOffsetIndexSuffix, kTimeIndexSuffix, kLogSuffix}) {
      const Status removed = files.unlink(path(marker.begin, suffix));
      if (!removed && removed.error().code != ENOENT) return removed;
    }
  }
  return sync_once(files, {.path = directory_, .is_directory = true});
}

Status GapFill::put_in_place(FileSystem& files, const File& file) const {
  std::vector<std::string> obsolete;
  for (const char* suffix : {kOffsetIndexSuffix, kTimeIndexSuffix, kTransactionIndexSuffix}) {
    obsolete.push_back(path(file.base_offset, suffix));
  }
  // If the log starts inside a batch, the empty segment that marks the gap would lie inside the new one.
  if (file.base_offset < file.gap_begin) obsolete.push_back(path(file.gap_begin, kLogSuffix));
  for (const std::string& name : obsolete) {
    if (const Status removed = files.unlink(name); !removed && removed.error().code != ENOENT) return removed;
  }
  return files.rename(path(file.base_offset, kFillSuffix), path(file.base_offset, kLogSuffix));
}

}  // namespace pelton::storage
