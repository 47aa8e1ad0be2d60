#include "broker/replica/remote_cache/chunk_layout.h"

#include <algorithm>

namespace pelton::broker {

bool ChunkLayout::parse(const storage::RemoteSegment& segment, Bytes offset_index, uint32_t piece_bytes) {
  constexpr size_t kEntryBytes = 8;
  size_bytes_ = segment.size_bytes;
  start_offset_ = segment.start_offset;
  last_offset_ = segment.end_offset;
  end_offset_ = segment.end_offset + 1;
  Cut previous;
  for (; offset_index.size() >= kEntryBytes; offset_index = offset_index.subspan(kEntryBytes)) {
    const auto position = load_be<uint32_t>(offset_index.data() + 4);
    if (position < uint64_t{previous.position} + piece_bytes) continue;
    const auto offset = load_be<int32_t>(offset_index.data());
    if (position >= size_bytes_ || offset > last_offset_ - start_offset_ || offset <= previous.indexed_offset) {
      return false;
    }
    cuts_.push_back(previous = {position, offset, offset});
  }
  cuts_.shrink_to_fit();
  return offset_index.empty();
}

uint32_t ChunkLayout::piece_of(int64_t offset) const {
  if (offset >= end_offset_) return pieces();
  const auto cut = std::ranges::upper_bound(cuts_, offset - start_offset_, {}, &Cut::end_offset);
  return static_cast<uint32_t>(cut - cuts_.begin());
}

uint32_t ChunkLayout::end_of_run(uint32_t first, uint64_t max_bytes) const {
  const uint64_t limit = position_of(first) + max_bytes;
  if (size_bytes_ <= limit) return pieces();
  const auto beyond = std::ranges::upper_bound(cuts_, limit, {}, &Cut::position);
  return std::max(first + 1, static_cast<uint32_t>(beyond - cuts_.begin()));
}

ChunkBounds ChunkLayout::bounds(uint32_t first, uint32_t end) const {
  const int64_t max_offset = end == pieces() ? last_offset_ : start_offset_ + cuts_[end - 1].indexed_offset - 1;
  return {.range = {position_of(first), position_of(end) - position_of(first)},
          .min_offset = start_offset_,
          .max_offset = max_offset,
          .max_offset_of_first = first == 0 ? max_offset : start_offset_ + cuts_[first - 1].indexed_offset};
}

int64_t ChunkLayout::end_offset(uint32_t end) const {
  return end == pieces() ? end_offset_ : start_offset_ + cuts_[end - 1].end_offset;
}

void ChunkLayout::correct_end_offset(uint32_t end, int64_t offset) {
  if (end == pieces()) {
    end_offset_ = offset;
  } else {
    cuts_[end - 1].end_offset = static_cast<int32_t>(offset - start_offset_);
  }
}

uint32_t ChunkLayout::position_of(uint32_t piece) const {
  if (piece == 0) return 0;
  return piece == pieces() ? size_bytes_ : cuts_[piece - 1].position;
}

}  // namespace pelton::broker
