// FileSlice: a range of a segment file that may be handed to a socket as it is.
//
// The pin keeps the segment's descriptor open and its bytes in place (a deleted segment may be
// unlinked, but its bytes last until the last pin is gone). A slice is made on the log's owner shard and may be
// sent from, and its pin released on, any shard: the count is atomic (made with acquire/release order),
// and the owner alone closes the file, looking at the count when it wants to (a released pin never
// calls back). That costs one atomic add instead of a message for every answered fetch.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "reactor/core/file_system.h"
#include "storage/file/byte_budget.h"

namespace pelton::storage {

class LogDir;
class Segment;

class SegmentPin {
 public:
  SegmentPin() = default;
  explicit SegmentPin(Segment* segment);  // counts one up; only the owner shard takes the first pin
  SegmentPin(SegmentPin&& other) noexcept : segment_(std::exchange(other.segment_, nullptr)) {}
  SegmentPin& operator=(SegmentPin&& other) noexcept;
  ~SegmentPin() { reset(); }
  void reset();  // counts one down; any shard
  explicit operator bool() const { return segment_ != nullptr; }
  Segment& segment() const { return *segment_; }  // Other shards may only pin it again.

 private:
  Segment* segment_ = nullptr;
};

struct CountedCopy;  // file_slice.cc

// Bytes in a window (read_windows.h), which this pins; released on any shard. Without `pins`, the slice owns its bytes.
// The last pin frees a `counted` copy.
struct ReleaseCopy {
  void operator()(const uint8_t* bytes) const;
  std::atomic<uint32_t>* pins = nullptr;
  CountedCopy* counted = nullptr;
};
using SliceCopy = std::unique_ptr<const uint8_t, ReleaseCopy>;

struct FileSlice {
  // Returns whether share() may be called.
  bool is_shareable() const { return pin && (!copy || copy.get_deleter().pins != nullptr); }
  // Returns the same range with pins of its own. Any shard may call it, because this slice keeps the counts above zero.
  FileSlice share() const {
    if (copy) copy.get_deleter().pins->fetch_add(1, std::memory_order_relaxed);
    return {file, home, segment_base, position, length, first_batch_bytes, first_batch_offset,
            SegmentPin(&pin.segment()), nullptr, SliceCopy(copy.get(), copy.get_deleter()), file_bytes};
  }
  // Sets `copy` to shareable memory for the bytes after `file_bytes`, and returns it. The budget outlives the copy.
  MutableBytes make_copy(ByteBudget& budget);
  // Keeps only a part of the range.
  void narrow(uint64_t new_position, uint32_t new_length);
  // Fills the first `length` bytes of `into` and returns their number, which is lower if the file is short. It blocks.
  Result<size_t> read(FileSystem& files, MutableBytes into) const;

  FileFd file = -1;
  LogDir* home = nullptr;  // the data directory that the file lies in
  int64_t segment_base = 0;
  uint64_t position = 0;
  uint32_t length = 0;  // 0 = nothing to give; file is -1 then
  uint32_t first_batch_bytes = 0;  // size of the first batch, which may be more than length holds
  int64_t first_batch_offset = 0;  // This is the base offset of the first batch.
  SegmentPin pin;
  // A slice of a downloaded segment has this instead of `pin` and `home`. Any shard may release it.
  std::shared_ptr<const void> cache_pin;
  SliceCopy copy;  // its bytes after the first `file_bytes`; null: they are in the file alone
  uint32_t file_bytes = 0;
};

}  // namespace pelton::storage
