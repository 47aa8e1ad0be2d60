// ShortLock: a lock for sections that take nanoseconds and never block.
//
// It is released with a plain store. std::mutex releases with an atomic read-modify-write, which waits until the record
// that was just written has reached the cache, and that was a fifth of the producer's time.
#pragma once

#include <atomic>
#include <chrono>
#include <thread>

namespace pelton::client::detail::produce {

class ShortLock {
 public:
  void lock() {
    if (locked_.exchange(true, std::memory_order_acquire)) [[unlikely]]
      wait();
  }
  void unlock() { locked_.store(false, std::memory_order_release); }

 private:
  // If spinning does not help, the holder has been preempted. Sleeping lets it run whatever its priority is.
  [[gnu::noinline]] void wait() {
    constexpr int kSpins = 2000;
    for (;;) {
      for (int spin = 0; spin < kSpins; ++spin) {
        if (!locked_.load(std::memory_order_relaxed) && !locked_.exchange(true, std::memory_order_acquire)) return;
      }
      std::this_thread::sleep_for(std::chrono::microseconds(20));
    }
  }

  std::atomic<bool> locked_{false};
};

}  // namespace pelton::client::detail::produce
