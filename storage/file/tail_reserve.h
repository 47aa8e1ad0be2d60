// TailReserve holds disk space for the tails of one log directory, so that a disk which fills up can still take the
// records that have been acknowledged (docs/design/journal.md#tails).
//
// The reserve is a file of allocated blocks that grows ahead of the tails. A tail that finds the disk full frees its
// part just before its write, which gives other processes little time to take it. No batch joins a tail after that,
// until the disk has room again.
//
// All shards and file threads share the object. The calls with a FileSystem block.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "reactor/core/file_system.h"
#include "storage/file/byte_budget.h"

namespace pelton::storage {

class TailReserve {
 public:
  TailReserve(const std::string& directory, const std::string& name);

  // The tails of the directory count their blocks here.
  [[nodiscard]] const std::shared_ptr<ByteBudget>& tails() const { return tails_; }
  [[nodiscard]] bool has_room(uint64_t bytes) const { return used() + bytes <= room_.load(std::memory_order_relaxed); }

  // Returns whether the caller has to call grow().
  bool claim_growth(uint64_t now_ns);
  // The tails of all directories together take at most `budget_bytes`.
  void grow(FileSystem& files, uint64_t budget_bytes);
  // Frees the space for a write of that many bytes, and returns whether it has. Another process may take that space. A
  // tail that `has_spent` before gets more only while the rest covers all other tails.
  bool spend(FileSystem& files, uint64_t bytes, bool has_spent);
  // Frees all space, also that of an earlier process.
  void remove(FileSystem& files);

 private:
  [[nodiscard]] uint64_t used() const { return tails_->used.load(std::memory_order_relaxed); }

  const std::string directory_;
  const std::string path_;
  const std::shared_ptr<ByteBudget> tails_ = std::make_shared<ByteBudget>();
  std::atomic<uint64_t> room_{0};
  std::atomic<uint64_t> next_growth_ns_{0};

  std::mutex mutex_;  // It guards the file and its size.
  uint64_t size_ = 0;
};

}  // namespace pelton::storage
