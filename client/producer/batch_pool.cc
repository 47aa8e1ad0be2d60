#include "client/producer/batch_pool.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "client/producer/reporter.h"

namespace pelton::client::detail::produce {

BatchPool::BatchPool(size_t total_bytes, size_t batch_bytes, std::function<void()> on_shortage)
    : total_bytes_(total_bytes),
      batch_bytes_(batch_bytes),
      on_shortage_(std::move(on_shortage)),
      available_(static_cast<int64_t>(total_bytes)) {}

Expected<Batch*> BatchPool::acquire(size_t bytes, WaitBudget& budget) {
  std::unique_lock lock(mutex_);
  // A batch that is larger than the pool waits until the pool is unused, and then overdraws it.
  if (Error error = wait_for(std::min(bytes, total_bytes_), budget, lock)) return error;
  Batch* batch = take(bytes);
  wake_first_waiter();
  return batch;
}

Batch* BatchPool::overdraw(size_t bytes) {
  std::unique_lock lock(mutex_);
  if (available_ >= 0) return take(bytes);
  lock.unlock();
  on_shortage_();
  return nullptr;
}

Batch* BatchPool::adopt(std::unique_ptr<Batch> batch) {
  std::lock_guard lock(mutex_);
  batch->charged_bytes = batch->capacity();
  charge(batch->charged_bytes);
  return batch.release();
}

bool BatchPool::try_grow(Batch& batch, size_t capacity) {
  {
    std::lock_guard lock(mutex_);
    size_t more = capacity - batch.charged_bytes;
    if (!waiters_.empty() || !fits(more)) return false;
    charge(more);
  }
  batch.charged_bytes = capacity;
  batch.grow(capacity);
  return true;
}

void BatchPool::release(Batch* batch) {
  std::unique_ptr<Batch> owned(batch);
  owned->clear();
  auto bytes = static_cast<int64_t>(owned->charged_bytes);
  std::lock_guard lock(mutex_);
  available_ += bytes;
  if (owned->reusable && kept_bytes_ + bytes <= available_) {
    kept_bytes_ += bytes;
    kept_.push_back(std::move(owned));
  }
  wake_first_waiter();
}

Error BatchPool::reserve(size_t bytes) {
  std::unique_lock lock(mutex_);
  WaitBudget none;
  Error error = wait_for(bytes, none, lock);
  if (!error) charge(bytes);
  return error;
}

void BatchPool::unreserve(size_t bytes) {
  std::lock_guard lock(mutex_);
  available_ += static_cast<int64_t>(bytes);
  wake_first_waiter();
}

void BatchPool::close() {
  std::lock_guard lock(mutex_);
  closed_ = true;
  for (Waiter& waiter : waiters_) waiter.wake.notify_one();
}

BatchPool::Usage BatchPool::usage() const {
  std::lock_guard lock(mutex_);
  return {std::max<int64_t>(available_, 0), waiting_threads_, wait_ns_};
}

Error BatchPool::wait_for(size_t bytes, WaitBudget& budget, std::unique_lock<std::mutex>& lock) {
  if (waiters_.empty() && fits(bytes)) return {};
  Waiter waiter;
  if (budget.may_wait()) {
    waiters_.push_back(waiter);
    ++waiting_threads_;
  }
  lock.unlock();
  on_shortage_();
  lock.lock();
  if (budget.may_wait()) {
    auto start = WaitBudget::Clock::now();
    bool woken = waiter.wake.wait_until(lock, budget.deadline(),
                                        [&] { return closed_ || (&waiters_.front() == &waiter && fits(bytes)); });
    wait_ns_ += static_cast<uint64_t>(std::chrono::nanoseconds(WaitBudget::Clock::now() - start).count());
    waiter.unlink();
    --waiting_threads_;
    if (closed_) return closed_error();
    if (woken) return {};
    wake_first_waiter();
  }
  return {ErrorCode::kBufferExhausted, "Could not allocate " + std::to_string(bytes) + " bytes " +
                                           (budget.may_wait() ? "within max.block.ms" : "without waiting") + "; " +
                                           std::to_string(std::max<int64_t>(available_, 0)) + " of the " +
                                           std::to_string(total_bytes_) + " bytes of buffer.memory are available"};
}

Batch* BatchPool::take(size_t bytes) {
  std::unique_ptr<Batch> batch;
  if (bytes == batch_bytes_ && !kept_.empty()) {
    batch = std::move(kept_.back());
    kept_.pop_back();
    kept_bytes_ -= static_cast<int64_t>(batch->charged_bytes);
  } else {
    batch = std::make_unique<Batch>(bytes);
    batch->charged_bytes = bytes;
    batch->reusable = bytes == batch_bytes_;
  }
  charge(batch->charged_bytes);
  return batch.release();
}

void BatchPool::charge(size_t bytes) {
  available_ -= static_cast<int64_t>(bytes);
  while (!kept_.empty() && kept_bytes_ > available_) {
    kept_bytes_ -= static_cast<int64_t>(kept_.back()->charged_bytes);
    kept_.pop_back();
  }
}

void BatchPool::wake_first_waiter() {
  if (!waiters_.empty()) waiters_.front().wake.notify_one();
}

}  // namespace pelton::client::detail::produce
