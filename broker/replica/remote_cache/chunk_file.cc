#include "broker/replica/remote_cache/chunk_file.h"

#include <algorithm>
#include <iterator>

#include "storage/file/batch_reader.h"
#include "storage/format/placeholders.h"

namespace pelton::broker {

ChunkFile::~ChunkFile() {
  if (fd_ >= 0) files_->close(fd_);
}

Status ChunkFile::create(FileSystem& files, const std::string& directory) {
  const Result<FileFd> created = files.open(directory, OpenMode::kTemporary);
  if (!created) return std::unexpected(created.error());
  files_ = &files;
  fd_ = *created;
  return {};
}

Status ChunkFile::verify(const ChunkBounds& bounds) {
  storage::BatchReader batches(*files_, fd_, 0, bounds.range.length, kVerifyBufferBytes);
  storage::ReadStep step = batches.next();
  for (; step == storage::ReadStep::kBatch; step = batches.next()) {
    const proto::BatchView batch(batches.batch());
    const int64_t max_offset = index_.empty() ? bounds.max_offset_of_first : bounds.max_offset;
    if (batch.crc() != batch.computed_crc() || batch.base_offset() < next_offset_ || batch.base_offset() > max_offset ||
        batch.last_offset() < std::max(batch.base_offset(), bounds.min_offset) || batch.last_offset() > max_offset) {
      return sys_error(EBADMSG);
    }
    const auto size = static_cast<uint32_t>(batches.batch().size());
    if (index_.empty() || size_ - index_.back().position >= kIndexIntervalBytes) {
      index_.push_back({batch.base_offset(), size_, size});
    }
    if (storage::is_placeholder(batch)) {
      if (placeholders_.empty() || placeholders_.back().end != size_) placeholders_.push_back({.begin = size_});
      placeholders_.back().end = size_ + size;
      placeholders_.back().next_offset = batch.next_offset();
    }
    size_ += size;
    next_offset_ = batch.last_offset() + 1;
    has_transactions_ = has_transactions_ || batch.transactional();
  }
  if (step == storage::ReadStep::kFailed) return std::unexpected(batches.error());
  if (step == storage::ReadStep::kBad) return sys_error(EBADMSG);
  return {};
}

const ChunkFile::Placeholders* ChunkFile::placeholders_from(uint32_t position) const {
  const auto found = std::ranges::upper_bound(placeholders_, position, {}, &Placeholders::end);
  return found != placeholders_.end() ? &*found : nullptr;
}

Result<ChunkFile::Batch> ChunkFile::find(FileSystem& files, int64_t offset, uint64_t position) const {
  if (offset >= next_offset_ && position >= size_) return Batch{next_offset_, size_, 0};
  const auto after = std::ranges::partition_point(
      index_, [&](const Batch& each) { return each.base_offset <= offset && each.position <= position; });
  const Batch& indexed = after == index_.begin() ? *after : *std::prev(after);
  if (indexed.base_offset >= offset || indexed.position + indexed.size > position) return indexed;
  storage::HeaderReader headers(files, fd_, indexed.position, size_);
  storage::ReadStep step = headers.next();
  for (; step == storage::ReadStep::kBatch; step = headers.next()) {
    if (headers.header().last_offset() >= offset || headers.position() + headers.size() > position) {
      return Batch{headers.header().base_offset(), static_cast<uint32_t>(headers.position()), headers.size()};
    }
  }
  return std::unexpected(step == storage::ReadStep::kFailed ? headers.error() : SysError{EBADMSG});
}

}  // namespace pelton::broker
