// Lets any number of workers wait for jobs, and wakes one of them without a lock or a futex.
//
// The workers wait in epoll_wait for an edge of one eventfd. The kernel wakes the thread that began to wait last, so a
// light load stays on few threads and the others time out. A worker calls listen(), checks for jobs, calls wait() if
// there is none, and then calls ignore(). Notifications can merge, so a worker that takes a job notifies the next.
#pragma once

#include <atomic>
#include <cstddef>

namespace pelton {

class WorkerSignal {
 public:
  static constexpr int kNoTimeout = -1;

  WorkerSignal();
  WorkerSignal(const WorkerSignal&) = delete;
  WorkerSignal& operator=(const WorkerSignal&) = delete;
  ~WorkerSignal();

  // Returns false if the descriptors could not be created. No worker may listen then.
  [[nodiscard]] bool works() const { return works_; }

  void listen() { ++listeners_; }
  void ignore() { --listeners_; }
  // Returns false at the timeout. A wakeup can be spurious.
  bool wait(int timeout_ms);
  // Makes no system call if no worker listens, or if the only listener has been notified.
  void notify();

 private:
  const int event_fd_;
  const int epoll_fd_;
  bool works_ = false;
  std::atomic<size_t> listeners_{0};
  std::atomic<bool> pending_{false};
};

}  // namespace pelton
