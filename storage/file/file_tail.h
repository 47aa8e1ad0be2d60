// FileTail holds the last bytes of a file in memory until they are written (docs/design/journal.md#tails).
//
// One shard changes it. A file thread may read the result of pieces() meanwhile, because append() moves no byte.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "reactor/base/bytes.h"
#include "storage/file/byte_budget.h"
#include "storage/file/tail_blocks.h"

namespace pelton::storage {

class FileTail {
 public:
  struct Memory {
    std::shared_ptr<TailBlocks> blocks;
    std::shared_ptr<ByteBudget> of_process;  // Both of these count the blocks.
    std::shared_ptr<ByteBudget> of_directory;
  };

  // The file ends at `position`.
  FileTail(Memory memory, uint64_t position)
      : memory_(std::move(memory)), origin_(position), begin_(position), end_(position) {}
  ~FileTail() { give_back(chunks_.size()); }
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
  static constexpr size_t kChunkBytes = TailBlocks::kBytes;

  // Returns the first `count` chunks to their owner.
  void give_back(size_t count);
  // Returns the bytes from `position` up to `limit`, as far as they are in one chunk.
  [[nodiscard]] MutableBytes part_at(uint64_t position, uint64_t limit) const;

  Memory memory_;
  std::vector<TailBlocks::Block> chunks_;
  uint64_t origin_;  // The first chunk begins at this position of the file.
  uint64_t begin_;
  uint64_t end_;
};

}  // namespace pelton::storage
