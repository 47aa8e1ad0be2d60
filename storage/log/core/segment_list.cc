#include "storage/log/core/segment_list.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {

size_t SegmentList::index_of(int64_t offset) const {
  auto after = std::upper_bound(segments_.begin(), segments_.end(), offset,
                                [](int64_t asked, const auto& segment) { return asked < segment->base_offset(); });
  return after == segments_.begin() ? 0 : static_cast<size_t>(after - segments_.begin()) - 1;
}

uint64_t SegmentList::size_bytes() const {
  uint64_t bytes = 0;
  for (const auto& segment : segments_) bytes += segment->size();
  return bytes;
}

uint64_t SegmentList::bytes_between(const LogPosition& from, const LogPosition& to) const {
  if (from.segment_base > to.segment_base) return 0;
  if (from.segment_base == to.segment_base) {
    return to.position > from.position ? to.position - from.position : 0;
  }
  uint64_t bytes = to.position;
  for (size_t i = index_of(from.segment_base); i < segments_.size(); ++i) {
    const Segment& segment = *segments_[i];
    if (segment.base_offset() >= to.segment_base) break;
    bool starts_here = segment.base_offset() == from.segment_base;
    bytes += segment.size() - (starts_here ? std::min(from.position, segment.size()) : 0);
  }
  return bytes;
}

std::unique_ptr<Segment> SegmentList::exchange(std::unique_ptr<Segment> segment) {
  const int64_t base = segment->base_offset();
  forget_batches_of_segments(base, base + 1);
  return std::exchange(segments_[index_of(base)], std::move(segment));
}

std::unique_ptr<Segment> SegmentList::insert(std::unique_ptr<Segment> segment, int64_t replaced) {
  forget_batches_of_segments(replaced, replaced + 1);
  if (holding(replaced).base_offset() == replaced) {
    return std::exchange(segments_[index_of(replaced)], std::move(segment));
  }
  const auto place = std::ranges::upper_bound(segments_, segment->base_offset(), {}, &Segment::base_offset);
  segments_.insert(place, std::move(segment));
  return nullptr;
}

void SegmentList::merge(size_t count, int64_t end_offset, std::unique_ptr<Segment> merged) {
  const int64_t base = merged->base_offset();
  const auto first = segments_.begin() + static_cast<ptrdiff_t>(index_of(base));
  const auto last = first + static_cast<ptrdiff_t>(count);
  for (auto old = first; old != last; ++old) descriptors_.bury(std::move(*old));
  *first = std::move(merged);
  segments_.erase(first + 1, last);
  forget_batches_of_segments(base, end_offset);
}

void SegmentList::retire_oldest(size_t count) {
  for (size_t i = 0; i < count; ++i) descriptors_.bury(std::move(segments_[i]));
  segments_.erase(segments_.begin(), segments_.begin() + static_cast<ptrdiff_t>(count));
}

void SegmentList::retire_all_unlinked() {
  for (auto& segment : std::exchange(segments_, {})) descriptors_.bury_unlinked(std::move(segment));
  recent_ = {};
}

void SegmentList::move_last_to_front() { std::ranges::rotate(segments_, segments_.end() - 1); }

void SegmentList::forget_batches_from(int64_t offset) {
  for (RecentBatch& entry : recent_) {
    if (entry.place.last_offset >= offset) entry.segment_base = -1;
  }
}

void SegmentList::forget_batches_of_segments(int64_t base, int64_t end_offset) {
  for (RecentBatch& entry : recent_) {
    if (entry.segment_base >= base && entry.segment_base < end_offset) entry.segment_base = -1;
  }
}

}  // namespace pelton::storage
