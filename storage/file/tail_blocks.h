// TailBlocks lends the memory of one shard's tails (file_tail.h). It allocates several blocks at once and reuses them,
// so a request seldom allocates, and it frees what a load that has ended no longer needs.
//
// A file thread returns the blocks of a log that has been destroyed during its write. Only then is the lock contended.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "reactor/base/intrusive_list.h"

namespace pelton::storage {

class TailBlocks {
  struct Slab;

 public:
  // Many logs have only a few batches in their tails.
  static constexpr size_t kBytes = 4096;
  struct Block {
    std::array<uint8_t, kBytes>* bytes;
    Slab* slab;
  };

  TailBlocks() = default;
  // All blocks must have been returned.
  ~TailBlocks();
  TailBlocks(const TailBlocks&) = delete;
  TailBlocks& operator=(const TailBlocks&) = delete;

  Block take();
  void give_back(Block block);

 private:
  // With its header, a slab has just under 64 KiB.
  static constexpr size_t kBlocksPerSlab = 15;
  static constexpr unsigned kAllFree = (1U << kBlocksPerSlab) - 1;
  struct Slab : ListHook<> {
    unsigned free = kAllFree;  // It has a bit for each block.
    std::array<std::array<uint8_t, kBytes>, kBlocksPerSlab> blocks;
  };

  std::mutex mutex_;
  IntrusiveList<Slab> with_room_;  // A full slab belongs to its blocks.
};

}  // namespace pelton::storage
