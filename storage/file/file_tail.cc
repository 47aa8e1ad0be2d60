#include "storage/file/file_tail.h"

#include <algorithm>
#include <cstring>
#include <tuple>

namespace pelton::storage {

MutableBytes FileTail::part_at(uint64_t position, uint64_t limit) const {
  const MutableBytes rest =
      MutableBytes(*chunks_[(position - origin_) / kChunkBytes].bytes).subspan((position - origin_) % kChunkBytes);
  return rest.first(std::min<uint64_t>(rest.size(), limit - position));
}

void FileTail::append(std::span<const iovec> pieces) {
  for (const iovec& piece : pieces) {
    for (Bytes rest(static_cast<const uint8_t*>(piece.iov_base), piece.iov_len); !rest.empty();) {
      if (end_ == origin_ + (chunks_.size() * kChunkBytes)) {
        chunks_.push_back(memory_.blocks->take());
        memory_.of_process->add(kChunkBytes);
        memory_.of_directory->add(kChunkBytes);
      }
      const MutableBytes part = part_at(end_, end_ + rest.size());
      std::memcpy(part.data(), rest.data(), part.size());
      rest = rest.subspan(part.size());
      end_ += part.size();
    }
  }
}

void FileTail::give_back(size_t count) {
  for (const TailBlocks::Block& each : std::span(chunks_).first(count)) memory_.blocks->give_back(each);
  chunks_.erase(chunks_.begin(), chunks_.begin() + static_cast<ptrdiff_t>(count));
  memory_.of_process->subtract(count * kChunkBytes);
  memory_.of_directory->subtract(count * kChunkBytes);
}

void FileTail::drop_before(uint64_t position) {
  const uint64_t count = (position - origin_) / kChunkBytes;
  give_back(count);
  origin_ += count * kChunkBytes;
  begin_ = position;
}

size_t FileTail::bytes_in_file(uint64_t position, size_t length) const {
  return std::min<uint64_t>(length, begin_ - std::min(begin_, position));
}

size_t FileTail::read(uint64_t position, MutableBytes into) const {
  const uint64_t first = std::max(position, begin_);
  const uint64_t limit = std::min(position + into.size(), end_);
  uint64_t at = first;
  while (at < limit) {
    const MutableBytes part = part_at(at, limit);
    std::memcpy(&into[at - position], part.data(), part.size());
    at += part.size();
  }
  return at - first;
}

std::vector<iovec> FileTail::pieces() const {
  std::vector<iovec> pieces;
  pieces.reserve(chunks_.size());
  for (uint64_t at = begin_; at < end_; at += pieces.back().iov_len) {
    const MutableBytes part = part_at(at, end_);
    pieces.push_back({part.data(), part.size()});
  }
  return pieces;
}

std::vector<uint8_t> FileTail::copy() const {
  std::vector<uint8_t> bytes(size());
  std::ignore = read(begin_, bytes);
  return bytes;
}

}  // namespace pelton::storage
