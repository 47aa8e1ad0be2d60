// SegmentWindow gives random access to the bytes of a segment through one buffer. It reads a byte only once as long as
// its caller moves forward. Reads block, and one thread uses an object.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "proto/records/batch.h"
#include "reactor/core/file_system.h"

namespace pelton::storage {

// Replaces the bytes from `begin` up to `end`, which may be a range of another length.
struct Edit {
  uint64_t begin = 0;
  uint64_t end = 0;
  std::vector<uint8_t> bytes;
};

class SegmentWindow {
 public:
  static constexpr size_t kWindowBytes = size_t{1} << 20;

  [[nodiscard]] uint64_t size() const { return size_; }
  // Returns `length` bytes, which are valid until the next read. It returns none if the range passes the end.
  Bytes read(uint64_t position, size_t length);
  // Returns the unchecked header at `position`, if enough bytes are left for one.
  std::optional<proto::BatchView> header(uint64_t position);
  // Calls visit(Bytes) for consecutive parts of a range.
  template <class Visit>
  void for_each_part(uint64_t begin, uint64_t end, Visit visit) {
    for (; begin < end && !failed_; begin += kWindowBytes) {
      visit(read(begin, std::min<uint64_t>(end - begin, kWindowBytes)));
    }
  }
  // After a read error every read returns no bytes, so check this before you trust a result.
  [[nodiscard]] bool failed() const { return failed_; }

 protected:
  SegmentWindow(uint64_t size, size_t read_ahead) : size_(size), read_ahead_(read_ahead) {}
  SegmentWindow(SegmentWindow&&) = default;
  ~SegmentWindow() = default;

  // Drops the buffer, because the contents have changed.
  void reset(uint64_t size);

 private:
  // Fills all of `into`, or returns false.
  virtual bool fill(MutableBytes into, uint64_t position) = 0;

  uint64_t size_;
  size_t read_ahead_;
  std::vector<uint8_t> buffer_;
  uint64_t buffer_position_ = 0;
  bool failed_ = false;
};

class FileWindow final : public SegmentWindow {
 public:
  FileWindow(FileSystem& files, FileFd file, uint64_t size, size_t read_ahead = kWindowBytes)
      : SegmentWindow(size, read_ahead), files_(files), file_(file) {}

  // EBADMSG means that the file is shorter than `size`.
  [[nodiscard]] const Status& status() const { return status_; }

 private:
  bool fill(MutableBytes into, uint64_t position) override;

  FileSystem& files_;
  FileFd file_;
  Status status_;
};

}  // namespace pelton::storage
