// ByteBudget counts memory that any thread may release. Its users check the limit before they add to it, so threads
// that compete for the rest can each exceed it by one allocation.
#pragma once

#include <atomic>
#include <cstddef>

namespace pelton::storage {

struct ByteBudget {
  [[nodiscard]] bool has_room(size_t bytes) const { return used.load(std::memory_order_relaxed) + bytes <= limit; }
  void add(size_t bytes) { used.fetch_add(bytes, std::memory_order_relaxed); }
  void subtract(size_t bytes) { used.fetch_sub(bytes, std::memory_order_relaxed); }

  size_t limit = 0;
  std::atomic<size_t> used = 0;
};

}  // namespace pelton::storage
