// FileTail holds the last bytes of a file in memory until they are written (docs/design/journal.md#tails).
//
// One shard changes it. A file thread may read the result of pieces() meanwhile, because append() moves no byte.
#pragma once

#include <sys/uio.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "reactor/base/bytes.h"
#include "storage/file/byte_budget.h"

namespace pelton::storage {

class FileTail {
 public:
  // The file ends at `position`.
  FileTail(std::shared_ptr<ByteBudget> budget, uint64_t position)
      : budget_(std::move(budget)), origin_(position), begin_(position), end_(position) {}
  ~FileTail() { budget_->subtract(chunks_.size() * kChunkBytes); }
  FileTail(const FileTail&) = delete;
  FileTail& operator=(const FileTail&) = delete;

  [[nodiscard]] uint64_t begin() const { return begin_; }
  [[nodiscard]] uint64_t end() const { return end_; }
  [[nodiscard]] uint64_t size() const { return end_ - begin_; }

  void append(std::span<const iovec> pieces);
  // The file has got the bytes before `position`.
  void drop_before(uint64_t position);

  // Returns how many bytes of the range at `position` lie before the tail.
  [[nodiscard]] size_t bytes_in_file(uint64_t position, size_t length) const;
  // Fills the part of `into` that the tail has of the range at `position`, and returns the size of that part.
  size_t read(uint64_t position, MutableBytes into) const;
  // The pieces last until drop_before().
  [[nodiscard]] std::vector<iovec> pieces() const;
  [[nodiscard]] std::vector<uint8_t> copy() const;

 private:
  // Many logs have only a few batches here.
  static constexpr size_t kChunkBytes = 4096;
  using Chunk = std::array<uint8_t, kChunkBytes>;

  // Returns the bytes from `position` up to `limit`, as far as they are in one chunk.
  [[nodiscard]] MutableBytes part_at(uint64_t position, uint64_t limit) const;

  std::shared_ptr<ByteBudget> budget_;
  std::vector<std::unique_ptr<Chunk>> chunks_;
  uint64_t origin_;  // The first chunk begins at this position of the file.
  uint64_t begin_;
  uint64_t end_;
};

}  // namespace pelton::storage
