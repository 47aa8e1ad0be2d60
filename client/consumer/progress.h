// Progress: wakes the application when the consumer may have work for it, whether it waits inside a call or watches
// the consumer's descriptor. Any thread may use it.
//
// The descriptor is a timerfd, so that it covers both events and deadlines. It exists only after open_descriptor().
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>

namespace pelton::client::detail {

class Progress {
 public:
  ~Progress();

  void notify_all();
  void wait_for(std::unique_lock<std::mutex>& lock, std::chrono::nanoseconds time) { waiters_.wait_for(lock, time); }

  // Returns -1 if the descriptor cannot be created.
  int open_descriptor();
  [[nodiscard]] bool has_descriptor() const { return descriptor_ >= 0; }
  // Keeps the descriptor unreadable for this long, or until notify_all().
  void set_readable_after(uint64_t delay_ns);

 private:
  std::condition_variable waiters_;
  std::atomic<int> descriptor_{-1};
  std::mutex mutex_;
  bool readable_ = false;  // The mutex guards it. It saves a busy consumer the system calls.
};

}  // namespace pelton::client::detail
