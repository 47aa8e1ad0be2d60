#include "storage/dir/log_copy.h"

#include <algorithm>
#include <set>

#include "storage/compaction/cleaned_segment.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/log/repair/segment_splice.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

constexpr uint64_t kCopyBufferBytes = uint64_t{1} << 20;

// Retention may remove a file at any time before the last pass.
bool is_copy_failure(const Status& copied, const LogCopy::Pass& pass) {
  return !copied && (pass.last || copied.error().code != ENOENT);
}

}  // namespace

Status LogCopy::create(FileSystem& files) {
  if (created_) return {};
  // The metadata must never name a target that holds a stale copy, because startup would keep that copy.
  if (files.exists(to_.substr(0, to_.rfind('.')))) return sys_error(EEXIST);
  Status done = files.make_directory(to_);
  if (done) done = write_file_atomically(files, to_ + "/" + kPartitionMetadata, format_partition_metadata(topic_id_));
  if (done) done = files.sync_directory(to_.substr(0, to_.rfind('/')));
  created_ = done.has_value();
  return done;
}

Status LogCopy::run(FileSystem& files, const Pass& pass) {
  progress_ = {};
  Status done = create(files);
  while (done && pass.start_over && !copied_.empty()) done = remove(files, std::string(copied_.begin()->first));
  if (done) done = copy_segments(files, pass);
  if (done && pass.tail) done = add_tail(files, *pass.tail);
  if (done && progress_.caught_up) done = copy_other_files(files, pass);
  return done && pass.last ? files.sync_directory(to_) : done;
}

std::vector<std::string> LogCopy::file_names() const {
  std::vector<std::string> names;
  names.reserve(copied_.size());
  for (const auto& [name, copied] : copied_) names.push_back(name);
  return names;
}

Status LogCopy::copy_segments(FileSystem& files, const Pass& pass) {
  for (const SegmentExtent& segment : pass.segments) {
    const std::string name = segment_file_name(segment.base_offset, kLogSuffix);
    const auto known = copied_.find(name);
    const uint64_t begin = known != copied_.end() ? known->second.bytes : 0;
    const uint64_t end = begin + std::min(segment.bytes - begin, pass.max_bytes - progress_.bytes_in_pass);
    if (known == copied_.end() || end > begin) {
      if (const Status copied = extend(files, name, end); is_copy_failure(copied, pass)) return copied;
    }
    progress_.segment_bytes += end;
    progress_.end_offset = segment.end_offset;
    if (end == segment.bytes) continue;
    const double share = static_cast<double>(end) / static_cast<double>(segment.bytes);
    const auto offsets = static_cast<double>(segment.end_offset - segment.base_offset);
    progress_.end_offset = segment.base_offset + static_cast<int64_t>(share * offsets);
    return {};
  }
  progress_.caught_up = true;
  return {};
}

Status LogCopy::add_tail(FileSystem& files, const JournaledBatches& tail) {
  const std::string path = to_ + "/" + segment_file_name(tail.segment_base, kLogSuffix);
  const Result<OpenFile> copy = OpenFile::open(files, path, OpenMode::kReadWrite);
  if (!copy) return std::unexpected(copy.error());
  const iovec piece{const_cast<uint8_t*>(tail.bytes.data()), tail.bytes.size()};
  const Status wrote = files.pwritev(copy->fd(), &piece, 1, tail.position);
  return wrote ? files.sync(copy->fd()) : wrote;
}

Status LogCopy::copy_other_files(FileSystem& files, const Pass& pass) {
  const Result<std::vector<DirectoryEntry>> entries = files.list(from_);
  if (!entries) return std::unexpected(entries.error());
  std::set<std::string> wanted;
  for (const SegmentExtent& segment : pass.segments) wanted.insert(segment_file_name(segment.base_offset, kLogSuffix));
  // The files of closed segments sort before this name. The others change faster than modification times can show.
  const std::string first_changing = segment_file_name(pass.segments.back().base_offset, "");
  const std::string deleted_segment = std::string(kLogSuffix) + kDeletedSuffix;
  const std::string oldest = segment_file_name(pass.segments.front().base_offset + 1, "");
  for (const auto& [name, is_directory] : *entries) {
    // The name of a deleted segment after the oldest one explains a gap (log_inspection.h).
    if (name.ends_with(deleted_segment) && name > oldest) {
      if (const Status named = copied_.contains(name) ? Status() : extend(files, name, 0); named) {
        wanted.insert(name);
      } else if (named.error().code != ENOENT) {
        return named;
      }
    }
    // A copy of the loss marker would look newer than the records that were written after it.
    const bool skipped = is_directory || name == kPartitionMetadata || name.ends_with(kLogSuffix) ||
                         (name.ends_with(kDeletedSuffix) && name != kResumePoint) || name.ends_with(kCleanedSuffix) ||
                         name.ends_with(kSplicedSuffix) || name == kAcceptLossMarker;
    if (skipped || (!pass.last && name >= first_changing)) continue;
    if (progress_.bytes_in_pass > pass.max_bytes) {
      progress_.caught_up = false;
      return {};
    }
    // The shard may still be unlinking the indexes and snapshots of deleted segments.
    const Status copied = copy_if_changed(files, name);
    if (copied) wanted.insert(name);
    if (!copied && copied.error().code != ENOENT) return copied;
  }
  for (const std::string& name : file_names()) {
    if (const Status removed = wanted.contains(name) ? Status() : remove(files, name); !removed) return removed;
  }
  return {};
}

Status LogCopy::copy_if_changed(FileSystem& files, const std::string& name) {
  const Result<int64_t> modified = files.modified_ms(from_ + "/" + name);
  if (!modified) return std::unexpected(modified.error());
  const Result<OpenFile> source = OpenFile::open(files, from_ + "/" + name, OpenMode::kRead);
  const Result<uint64_t> size = source ? files.size(source->fd()) : std::unexpected(source.error());
  if (!size) return std::unexpected(size.error());
  if (const auto known = copied_.find(name); known != copied_.end()) {
    if (known->second.bytes == *size && known->second.modified_ms == *modified) return {};
    if (const Status removed = remove(files, name); !removed) return removed;
  }
  const Status copied = extend(files, name, *size);
  if (copied) copied_[name].modified_ms = *modified;
  return copied;
}

Status LogCopy::extend(FileSystem& files, const std::string& name, uint64_t end) {
  const Result<OpenFile> source = OpenFile::open(files, from_ + "/" + name, OpenMode::kRead);
  if (!source) return std::unexpected(source.error());
  const OpenMode mode = copied_.contains(name) ? OpenMode::kReadWrite : OpenMode::kCreateNew;
  const Result<OpenFile> copy = OpenFile::open(files, to_ + "/" + name, mode);
  if (!copy) return std::unexpected(copy.error());
  uint64_t& position = copied_[name].bytes;
  std::vector<uint8_t> buffer;
  while (position < end) {
    buffer.resize(std::min(end - position, kCopyBufferBytes));
    const Result<size_t> got = files.pread(source->fd(), buffer, position);
    if (!got) return std::unexpected(got.error());
    if (*got < buffer.size()) return sys_error(EBADMSG);
    const iovec piece{buffer.data(), buffer.size()};
    if (const Status wrote = files.pwritev(copy->fd(), &piece, 1, position); !wrote) return wrote;
    position += buffer.size();
    progress_.bytes_in_pass += buffer.size();
  }
  return files.sync(copy->fd());
}

Status LogCopy::remove(FileSystem& files, const std::string& name) {
  copied_.erase(name);
  return files.unlink(to_ + "/" + name);
}

}  // namespace pelton::storage
