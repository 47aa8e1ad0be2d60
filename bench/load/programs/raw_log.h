// A partition of raw_broker: one file, with the position of every batch and the latest small batches in memory.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "bench/load/programs/raw_journal.h"
#include "proto/records/batch.h"

namespace pelton::bench {

class RawLog {
 public:
  // Below this size, a copy is cheaper than a system call of its own.
  static constexpr size_t kSmallBytes = 12 * 1024;

  struct Range {
    RawLog* log;
    size_t position;
    size_t size;
  };

  RawLog(const std::string& path, bool synced) : file_(create_file(path, 0)), synced_(synced) {}
  RawLog(const RawLog&) = delete;
  RawLog& operator=(const RawLog&) = delete;
  ~RawLog() { unmap(); }

  int fd() const { return file_.get(); }
  int64_t end_offset() const { return end_offset_; }
  bool has_unwritten() const { return !unwritten_.empty(); }

  // Returns the base offset. The batch must stay in place until write().
  int64_t append(MutableBytes batch) {
    proto::set_base_offset(batch, end_offset_);
    index_.push_back({end_offset_, size_});
    end_offset_ = proto::BatchView(batch).next_offset();
    size_ += batch.size();
    unwritten_.push_back({batch.data(), batch.size()});
    if (batch.size() >= kSmallBytes || tail_.size() > kMaxTailBytes) tail_.clear();
    if (batch.size() < kSmallBytes) tail_.insert(tail_.end(), batch.begin(), batch.end());
    return index_.back().offset;
  }

  // A synced log adds its batches to the journal, which the caller commits. Bulk data of a log that is `alone` in its
  // round is synced in place instead, because the journal would write it twice.
  void write(RawJournal* journal, bool alone) {
    const bool in_place = alone && size_ - written_ >= kSmallBytes;
    preallocate();
    for (std::span<iovec> left = unwritten_; !left.empty();) {
      const size_t count = std::min<size_t>(left.size(), IOV_MAX);
      const ssize_t done = ::pwritev(fd(), left.data(), static_cast<int>(count), static_cast<off_t>(written_));
      if (done < 0) fail("pwritev");
      written_ += static_cast<size_t>(done);
      left = left.subspan(count);
    }
    require(written_ == size_, "a write was short");
    if (synced_ && in_place && ::fdatasync(fd()) != 0) fail("fdatasync");
    if (synced_ && !in_place) {
      for (const iovec& batch : unwritten_) journal->add({static_cast<uint8_t*>(batch.iov_base), batch.iov_len});
    }
    unwritten_.clear();
  }

  // The offset must be in the log. The range has at least one batch, and may end inside a later one.
  Range find(int64_t offset, size_t max_bytes) {
    const auto next = std::ranges::upper_bound(index_, offset, {}, &Entry::offset);
    const size_t position = (next - 1)->position;
    const size_t first_batch = (next == index_.end() ? size_ : next->position) - position;
    return {this, position, std::clamp(max_bytes, first_batch, size_ - position)};
  }

  void read(size_t position, MutableBytes into) const {
    if (const size_t tail_start = size_ - tail_.size(); position >= tail_start) {
      std::copy_n(tail_.data() + (position - tail_start), into.size(), into.data());
    } else if (::pread(fd(), into.data(), into.size(), static_cast<off_t>(position)) != std::ssize(into)) {
      fail("pread");
    }
  }

  // Maps the whole file again if it has grown, so this suits only logs that are complete.
  Bytes mapped() {
    if (mapping_.size() == size_) return mapping_;
    unmap();
    void* address = ::mmap(nullptr, size_, PROT_READ, MAP_SHARED | MAP_POPULATE, fd(), 0);
    if (address == MAP_FAILED) fail("mmap");
    mapping_ = {static_cast<uint8_t*>(address), size_};
    return mapping_;
  }

 private:
  static constexpr size_t kMaxTailBytes = 64 * 1024;
  static constexpr size_t kMaxPreallocation = 64 << 20;

  struct Entry {
    int64_t offset;
    size_t position;
  };

  void preallocate() {
    if (size_ <= allocated_) return;
    allocated_ = size_ + std::min(size_, kMaxPreallocation);
    // A file system without fallocate only makes the writes slower.
    (void)::fallocate(fd(), FALLOC_FL_KEEP_SIZE, static_cast<off_t>(written_),
                      static_cast<off_t>(allocated_ - written_));
  }

  void unmap() {
    if (!mapping_.empty()) ::munmap(mapping_.data(), mapping_.size());
  }

  Fd file_;
  bool synced_;
  int64_t end_offset_ = 0;
  size_t size_ = 0;
  size_t written_ = 0;
  size_t allocated_ = 1 << 20;  // A smaller log is not preallocated.
  std::vector<Entry> index_;
  std::vector<iovec> unwritten_;
  std::vector<uint8_t> tail_;
  MutableBytes mapping_;
};

}  // namespace pelton::bench
