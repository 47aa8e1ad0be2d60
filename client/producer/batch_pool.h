// BatchPool: accounts for buffer.memory, and keeps finished batches for reuse. Any thread may use it.
//
// Waiters are served in the order of their arrival, and no request passes a waiter, so large requests cannot starve.
// The batches in use and the kept ones together stay within the total, apart from overdrafts.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "client/producer/batch.h"
#include "client/producer/wait_budget.h"
#include "pelton/error.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::client::detail::produce {

class BatchPool {
 public:
  struct Usage {
    int64_t available_bytes = 0;
    int32_t waiting_threads = 0;
    uint64_t wait_ns = 0;
  };

  // `on_shortage` runs, without the pool's lock, whenever a request starts to wait or is refused.
  BatchPool(size_t total_bytes, size_t batch_bytes, std::function<void()> on_shortage);

  // Returns an empty batch with at least `bytes` of capacity, or kBufferExhausted or kClosed.
  Expected<Batch*> acquire(size_t bytes, WaitBudget& budget);
  // Passes the waiters and may exceed the total, but returns null if the total is already exceeded.
  Batch* overdraw(size_t bytes);
  // Takes over a batch that was allocated elsewhere, even if that exceeds the total.
  Batch* adopt(std::unique_ptr<Batch> batch);
  // Enlarges a batch if the memory is available now.
  bool try_grow(Batch& batch, size_t capacity);
  void release(Batch* batch);

  // These account for memory outside of batches. reserve() does not wait.
  Error reserve(size_t bytes);
  void unreserve(size_t bytes);

  // Fails present and future waiters.
  void close();
  [[nodiscard]] bool has_waiters() const { return waiting_threads_ > 0; }
  [[nodiscard]] Usage usage() const;

 private:
  struct Waiter : ListHook<> {
    std::condition_variable wake;
  };

  [[nodiscard]] bool fits(size_t bytes) const { return available_ >= static_cast<int64_t>(bytes); }
  Error wait_for(size_t bytes, WaitBudget& budget, std::unique_lock<std::mutex>& lock);
  Batch* take(size_t bytes);
  void charge(size_t bytes);
  void wake_first_waiter();

  const size_t total_bytes_;
  const size_t batch_bytes_;
  const std::function<void()> on_shortage_;

  mutable std::mutex mutex_;
  int64_t available_;  // It includes the kept batches, and is negative after an overdraft.
  std::vector<std::unique_ptr<Batch>> kept_;
  int64_t kept_bytes_ = 0;
  IntrusiveList<Waiter> waiters_;
  std::atomic<int32_t> waiting_threads_{0};
  uint64_t wait_ns_ = 0;
  bool closed_ = false;
};

}  // namespace pelton::client::detail::produce
