// TaskThreads runs the tasks of Io::run_task for one Io. The Io's thread takes no lock and makes no futex call: it puts
// a task into a free slot and signals an eventfd, and a worker marks the slot when it has finished.
//
// A thread is started only when a task finds no idle one, and it blocks all signals. If no thread can be started, tasks
// run on the owner's thread. Only the Io's thread calls this class.
#pragma once

#include <pthread.h>
#include <sched.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "reactor/core/io.h"

namespace pelton {

class TaskThreads {
 public:
  // The tasks of one disk take about 20 threads at most, so a disk that hangs leaves enough for the others.
  static constexpr size_t kMaxThreads = 48;

  // A worker calls io.wake() when collect() has something to do. Without `use_threads`, submit() runs each task itself.
  TaskThreads(Io& io, bool use_threads);
  TaskThreads(const TaskThreads&) = delete;
  TaskThreads& operator=(const TaskThreads&) = delete;
  // Waits for the running tasks and drops the others.
  ~TaskThreads();

  void submit(FileTask& task);
  void collect(ReadyList& ended);

 private:
  enum class State : uint8_t { kFree, kQueued, kRunning, kFinished };
  struct Slot {
    std::atomic<State> state{State::kFree};
    FileTask* task = nullptr;
    FileSystem* files = nullptr;
    int32_t result = 0;
  };

  void start_waiting();
  void start_thread();
  void work();
  bool run_queued();

  Io& io_;
  const bool use_threads_;
  cpu_set_t cores_{};  // These are the creator's cores. A worker must not inherit the single core of a pinned shard.
  std::deque<FileTask*> waiting_;
  std::vector<pthread_t> threads_;
  size_t used_slots_ = 0;

  int queued_fd_ = -1;  // This eventfd is a semaphore that counts the queued slots. The first thread creates it.
  std::array<Slot, kMaxThreads> slots_;
  std::atomic<bool> stopping_{false};
};

// Starts a thread that blocks all signals, and returns whether that succeeded.
bool start_thread_without_signals(pthread_t& thread, void* (*body)(void*), void* argument);

}  // namespace pelton
