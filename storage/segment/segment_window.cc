#include "storage/segment/segment_window.h"

#include <cerrno>
#include <cstring>

namespace pelton::storage {

Bytes SegmentWindow::read(uint64_t position, size_t length) {
  if (failed_ || position >= size_ || length > size_ - position) return {};
  const uint64_t buffer_end = buffer_position_ + buffer_.size();
  if (position < buffer_position_ || position + length > buffer_end) {
    const size_t kept = position >= buffer_position_ && position < buffer_end ? buffer_end - position : 0;
    if (kept > 0) std::memmove(buffer_.data(), &buffer_[buffer_.size() - kept], kept);
    buffer_.resize(std::min<uint64_t>(std::max(length, kept + read_ahead_), size_ - position));
    buffer_position_ = position;
    failed_ = !fill(MutableBytes(buffer_).subspan(kept), position + kept);
  }
  return failed_ ? Bytes() : Bytes(buffer_).subspan(position - buffer_position_, length);
}

std::optional<proto::BatchView> SegmentWindow::header(uint64_t position) {
  const Bytes bytes = read(position, proto::kBatchHeaderSize);
  return bytes.empty() ? std::nullopt : std::optional(proto::BatchView(bytes));
}

void SegmentWindow::reset(uint64_t size) {
  size_ = size;
  buffer_.clear();
}

bool FileWindow::fill(MutableBytes into, uint64_t position) {
  const Result<size_t> got = files_.pread(file_, into, position);
  if (!got || *got < into.size()) status_ = sys_error(got ? EBADMSG : got.error().code);
  return status_.has_value();
}

}  // namespace pelton::storage
