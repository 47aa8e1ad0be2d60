// BufferPool: large buffers by size class, for frames that outgrow a lease and for file ranges that are
// read before they are sent.
//
// Owner shard: one pool for each shard, on its thread. Lifetime: outlives its buffers and waiters.
// Invariants: buffers in use never exceed `limit` bytes, but by what was acquired with another; free ones kept for
// reuse never exceed `keep`. Memory is virtual until touched, so a buffer costs what arrived in it, not what was
// announced.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"
#include "reactor/core/shared_budget.h"

namespace pelton {

class BufferPool;

// Goes back to its pool when it is destroyed.
class Buffer {
 public:
  Buffer() = default;
  Buffer(Buffer&& other) noexcept
      : pool_(std::exchange(other.pool_, nullptr)), memory_(std::exchange(other.memory_, {})) {}
  Buffer& operator=(Buffer&& other) noexcept;
  ~Buffer() { reset(); }
  void reset();

  // At least as many bytes as were asked for.
  MutableBytes bytes() const { return memory_; }
  explicit operator bool() const { return pool_ != nullptr; }

 private:
  friend class BufferPool;
  Buffer(BufferPool* pool, MutableBytes memory) : pool_(pool), memory_(memory) {}

  BufferPool* pool_ = nullptr;
  MutableBytes memory_;
};

// Stands in line for a buffer; `retry` runs from the loop, once, when one may be had. Destroying or
// unlinking it leaves the line.
struct BufferTag;
struct BufferWaiter : ListHook<BufferTag> {
  explicit BufferWaiter(Completion on_retry) : retry(on_retry) {}
  Completion retry;
};

class BufferPool {
 public:
  static constexpr size_t kSmallest = 64 * 1024;
  static constexpr size_t kLargest = size_t{1} << 31;

  // limit: bytes in use at most. keep: free bytes kept at most.
  BufferPool(Loop& loop, size_t limit, size_t keep);
  BufferPool(const BufferPool&) = delete;
  BufferPool& operator=(const BufferPool&) = delete;
  ~BufferPool();
  void draw_from(SharedBudget& budget) { account_.draw_from(budget); }
  // These bytes count against the limit too. No waiter is woken when they fall, so they never block an idle pool.
  void share_limit_with(const std::atomic<size_t>& bytes) { other_bytes_ = &bytes; }

  // nullopt: the limit is reached (or size is beyond kLargest, or the kernel has no memory).
  std::optional<Buffer> acquire(size_t size) { return acquire(size, limit_bytes()); }
  // With another limit for this one.
  std::optional<Buffer> acquire(size_t size, size_t limit);
  void wait(BufferWaiter& waiter) { waiters_.push_back(waiter); }
  // Lets every waiter try again, for a caller that has raised the limit that it passes to acquire().
  void wake_waiters();
  // Other shards wake no waiter when they return memory to a shared budget, so call this periodically in a shortage.
  void wake_if_limit_grew();

  size_t used_bytes() const { return account_.used(); }
  size_t limit_bytes() const { return account_.limit(); }
  size_t kept_bytes() const { return kept_; }

 private:
  friend class Buffer;
  static constexpr size_t kClasses = 16;  // 64 KiB ... 2 GiB

  void give_back(MutableBytes memory);

  Loop& loop_;
  BudgetAccount account_;
  const std::atomic<size_t>* other_bytes_ = nullptr;
  size_t keep_;
  size_t lowest_refused_limit_ = SIZE_MAX;  // It is reset when the waiters are woken.
  size_t kept_ = 0;
  std::array<std::vector<uint8_t*>, kClasses> free_;
  IntrusiveList<BufferWaiter, BufferTag> waiters_;
};

}  // namespace pelton
