// SegmentList owns the segments of a log, and remembers the newest batches so that readers at the tail need no index.
//
// Segments ascend by base offset, and a loaded log has at least one. Only the last (active) one grows. A segment joins
// when everything before it is written, so no closed segment has queued bytes. Replacing a segment forgets its batches.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "storage/file/log_types.h"
#include "storage/segment/descriptor_cache.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

class SegmentList {
 public:
  struct RecentBatch {
    int64_t segment_base = -1;  // It is -1 in an unused entry.
    BatchPlace place;
  };

  explicit SegmentList(DescriptorCache& descriptors) : descriptors_(descriptors) {}

  size_t size() const { return segments_.size(); }
  bool empty() const { return segments_.empty(); }
  auto begin() const { return segments_.begin(); }
  auto end() const { return segments_.end(); }
  Segment& operator[](size_t index) const { return *segments_[index]; }
  Segment& active() const { return *segments_.back(); }
  // Returns the index of the last segment that begins at or below `offset`, or 0.
  size_t index_of(int64_t offset) const;
  Segment& holding(int64_t offset) const { return *segments_[index_of(offset)]; }
  // Returns the base offset of the following segment, or `log_end` for the active one.
  int64_t end_of(size_t index, int64_t log_end) const {
    return index + 1 < size() ? segments_[index + 1]->base_offset() : log_end;
  }
  uint64_t size_bytes() const;
  uint64_t bytes_between(const LogPosition& from, const LogPosition& to) const;

  void push_back(std::unique_ptr<Segment> segment) { segments_.push_back(std::move(segment)); }
  // Replaces the segment that has the same base offset, and returns it.
  std::unique_ptr<Segment> exchange(std::unique_ptr<Segment> segment);
  // Adds a closed segment. If one has the base offset `replaced`, that one is removed and returned.
  std::unique_ptr<Segment> insert(std::unique_ptr<Segment> segment, int64_t replaced);
  // These three pass segments to the descriptor cache, which keeps them while they are pinned.
  void merge(size_t count, int64_t end_offset, std::unique_ptr<Segment> merged);
  void retire_oldest(size_t count);
  void retire_all_unlinked();
  // These three are for recovery, when no segment is pinned.
  void pop_back() { segments_.pop_back(); }
  void clear() { segments_.clear(); }
  void move_last_to_front();

  // Keeps the file of the active segment open. Call follow_active() when another segment has become active.
  void keep_open() { kept_open_ = SegmentPin(&active()); }
  void follow_active() {
    if (kept_open_) keep_open();
  }
  void stop_keeping_open() { kept_open_.reset(); }

  std::span<const RecentBatch> recent_batches() const { return recent_; }
  void remember_batch(int64_t segment_base, const BatchPlace& place) {
    recent_[next_recent_] = {segment_base, place};
    next_recent_ = (next_recent_ + 1) % recent_.size();
  }
  void forget_batches_from(int64_t offset);

 private:
  void forget_batches_of_segments(int64_t base, int64_t end_offset);

  DescriptorCache& descriptors_;
  std::vector<std::unique_ptr<Segment>> segments_;
  SegmentPin kept_open_;
  std::array<RecentBatch, 8> recent_;
  size_t next_recent_ = 0;
};

}  // namespace pelton::storage
