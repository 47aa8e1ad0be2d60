// Tells a slow shutdown from a stuck one. The shards report progress, and a watching thread lets the shutdown continue
// for as long as there is some.
//
// All methods may be called from any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <functional>
#include <list>
#include <mutex>

namespace pelton::broker {

class ShutdownProgress {
  struct Worker {
    clockid_t cpu_clock;
    std::chrono::steady_clock::time_point started;
  };

 public:
  // Covers a series of blocking file operations on the calling thread. A thread that hangs in a system call uses no
  // CPU time, so any CPU time that it does use shows that another operation has completed.
  class BlockingWork {
   public:
    explicit BlockingWork(ShutdownProgress& progress);
    ~BlockingWork();
    BlockingWork(const BlockingWork&) = delete;
    BlockingWork& operator=(const BlockingWork&) = delete;
    BlockingWork(BlockingWork&&) = delete;
    BlockingWork& operator=(BlockingWork&&) = delete;

   private:
    ShutdownProgress& progress_;
    std::list<Worker>::iterator entry_;
  };

  // Returns the instance that the process's shutdown uses.
  static ShutdownProgress& of_process();

  void note_step() { steps_.fetch_add(1, std::memory_order_relaxed); }
  // Returns a number that changes whenever the shutdown has made progress.
  uint64_t reading();
  // Returns once there has been no progress for `patience`. Until then it calls `on_progress` from time to time.
  void wait_until_stuck(std::chrono::milliseconds patience, const std::function<void()>& on_progress);

 private:
  std::atomic<uint64_t> steps_{0};
  std::mutex mutex_;
  std::list<Worker> workers_;
};

}  // namespace pelton::broker
