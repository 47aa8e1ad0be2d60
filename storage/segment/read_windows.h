// ReadWindows: a few short stretches of segment files that a shard has in memory, for answers so small that they are
// copied anyway. Consumers at the end of a log are answered from what the append has left there, all from the same
// bytes; who goes through a log in small steps costs one read for many of them, and no lookup in the index.
// Never needed: without a window, and with bytes that are not in the page cache, a slice is sent from its file.
//
// Owner shard: the logs'; pins are released by any. Lifetime: outlives the segments and their slices.
// Invariants: a window begins with a batch and holds written bytes only, which never change in the file; while it is
// pinned it only grows. A segment has one at most.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "reactor/core/io.h"
#include "storage/file/file_slice.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

class ReadWindow {
 public:
  static constexpr uint32_t kBytes = 64 * 1024;
  static constexpr uint32_t kTailBytes = 8 * 1024;

  // The batch that begins with `offset`, if its header is here. Its size is the header's word.
  std::optional<BatchPlace> locate(int64_t offset);
  // The segment's file has got these `bytes` at `position`.
  void on_written(uint64_t position, std::span<const iovec> pieces, uint64_t bytes);
  // It is no segment's any more; slices keep what they have of it.
  void detach();

 private:
  friend class ReadWindows;

  bool pinned() const { return pins_.load(std::memory_order_acquire) != 0; }
  bool holds(uint64_t position, uint32_t length) const {
    return position >= position_ && position + length <= position_ + size_;
  }
  void begin_at(uint64_t position);

  Segment* segment_ = nullptr;
  std::unique_ptr<uint8_t[]> bytes_;
  uint64_t position_ = 0;     // of them, in the file
  uint32_t capacity_ = 0;
  uint32_t size_ = 0;
  uint32_t located_ = 0;   // where in them the batch lies that was found last
  bool was_read_ = false;  // since it began where it does
  std::atomic<uint32_t> pins_{0};
};

class ReadWindows {
 public:
  static constexpr size_t kCount = 16;
  // Keyed records reach many partitions in small batches. Short slices at the end of a log therefore get smaller
  // windows, of which there are more.
  static constexpr size_t kTailCount = 256;
  static constexpr uint32_t kMaxTailSlice = ReadWindow::kTailBytes / 4;

  explicit ReadWindows(Io& io) : io_(io) {}

  // Sets the `copy` of a slice of at most kSmallRange bytes, where it can. Never waits for the disk.
  void copy(FileSlice& slice);
  // As copy(), but only with a window of kTailBytes.
  void copy_tail(FileSlice& slice);
  // Sets the slice's `copy` to a window of no segment, and returns it for the bytes after `file_bytes`. The result is
  // empty if they do not fit, or if all such windows are pinned.
  MutableBytes lend(FileSlice& slice);

 private:
  struct Pool {
    ReadWindow* take_unpinned();

    size_t count;
    uint32_t window_bytes;
    std::unique_ptr<ReadWindow[]> windows;  // They are created at the first use.
    size_t next = 0;
  };

  ReadWindow* fill(Segment& segment, const FileSlice& slice);

  Io& io_;
  Pool large_{kCount, ReadWindow::kBytes};
  Pool tails_{kTailCount, ReadWindow::kTailBytes};
  Pool lent_{kCount, ReadWindow::kBytes / 4};
};

}  // namespace pelton::storage
