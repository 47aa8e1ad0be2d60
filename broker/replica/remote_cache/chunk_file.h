// ChunkFile is a file without a name that holds a chunk: a range of whole batches of a remote segment.
//
// Worker threads create, fill and verify it, one after another. After that it never changes, because sockets may
// reference its pages.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/object/object_store.h"

namespace pelton::broker {

struct ChunkBounds {
  storage::ObjectRange range;
  // The checksum of a batch does not cover its offset, so these limit the last offsets of the batches.
  int64_t min_offset = 0;
  int64_t max_offset = 0;
  int64_t max_offset_of_first = 0;
};

class ChunkFile {
 public:
  // The end of the file is a batch of size 0 at next_offset().
  struct Batch {
    int64_t base_offset = 0;
    uint32_t position = 0;
    uint32_t size = 0;
  };

  struct Placeholders {
    uint32_t begin = 0;
    uint32_t end = 0;
    int64_t next_offset = 0;
  };

  ChunkFile() = default;
  ChunkFile(const ChunkFile&) = delete;
  ChunkFile& operator=(const ChunkFile&) = delete;
  ~ChunkFile();

  // These two block. verify() also indexes the batches, and fails with EBADMSG at position size() if one is damaged.
  Status create(FileSystem& files, const std::string& directory);
  Status verify(const ChunkBounds& bounds);

  // Returns the first batch that reaches `offset` or ends after `position`. It reads at most about 4 KiB.
  Result<Batch> find(FileSystem& files, int64_t offset, uint64_t position = UINT64_MAX) const;

  // Returns the first run of placeholders that ends after `position`, or null.
  [[nodiscard]] const Placeholders* placeholders_from(uint32_t position) const;

  [[nodiscard]] FileFd fd() const { return fd_; }
  // The caller has to close the descriptor.
  FileFd release() { return std::exchange(fd_, -1); }
  [[nodiscard]] uint32_t size() const { return size_; }
  [[nodiscard]] int64_t next_offset() const { return next_offset_; }
  [[nodiscard]] bool has_transactions() const { return has_transactions_; }

 private:
  static constexpr uint32_t kIndexIntervalBytes = 4096;
  static constexpr size_t kVerifyBufferBytes = 120 << 10;  // It stays in the CPU cache and needs no mmap.

  FileSystem* files_ = nullptr;
  FileFd fd_ = -1;
  uint32_t size_ = 0;
  int64_t next_offset_ = 0;
  bool has_transactions_ = false;
  std::vector<Batch> index_;
  std::vector<Placeholders> placeholders_;
};

}  // namespace pelton::broker
