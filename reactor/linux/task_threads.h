// TaskThreads is the pool of file threads, which run the blocking calls of all shards.
//
// Jobs wait in lanes, one for each disk and kind of work. A lane may occupy as many threads as it leaves free, and a
// few threads in any case, so a disk that hangs does not block the others. Threads start on demand, block all signals
// and end when they are idle. At a thread limit, jobs wait for the threads that exist. If there is none, a job runs on
// the thread that submits it.
//
// Once the first thread exists, a shard takes no lock and makes no futex call: jobs travel in both directions through
// lock-free stacks, and an eventfd wakes the receiver.
//
// The first lane that hangs takes 1/2 of the capacity, and the second 1/4. A lane may always use 1/16 of the capacity,
// even if the pool then exceeds it. It gets a second thread only while 4 others stay idle, and the last 3 are kept for
// disks without a running job, so one hung disk cannot take them all at a thread limit. Threads end after 5 s without
// work, except for the last 4. The broker starts those before its shards, so a shard never has to run a job itself.
#pragma once

#include <pthread.h>
#include <sched.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>

#include "reactor/base/intrusive_list.h"

namespace pelton {

class TaskThreads {
 public:
  // A lane gets a second thread only if this many stay idle, so that other lanes find one even at a thread limit. These
  // idle threads do not end.
  static constexpr size_t kSpareThreads = 4;

  struct LaneId {
    uint64_t disk = 0;
    uintptr_t kind = 0;
    bool paced = false;  // Its jobs use the disk one after the other, so it occupies at most 1/8 of the threads.
    bool operator==(const LaneId&) const = default;
  };

  struct Client;
  struct Job : ListHook<> {
    virtual ~Job() = default;
    virtual void run() = 0;

    LaneId lane;
    Client* client = nullptr;
    Job* below = nullptr;  // It links the jobs of a JobStack.
  };

  // Any thread may call both methods.
  class JobStack {
   public:
    // Returns whether the stack was empty.
    bool push(Job& job);
    // Returns the jobs in the order in which they were pushed.
    IntrusiveList<Job> take_all();

   private:
    std::atomic<Job*> top_{nullptr};
  };

  struct Client {
    const int& wake_fd;  // The pool writes to this eventfd when `finished` stops being empty.
    JobStack finished;
    size_t running = 0;  // The pool's mutex guards it.
  };

  // The lanes divide `capacity` threads. With 0, submit() runs each job itself.
  explicit TaskThreads(size_t capacity, std::chrono::milliseconds idle_time = std::chrono::seconds(5));
  TaskThreads(const TaskThreads&) = delete;
  TaskThreads& operator=(const TaskThreads&) = delete;
  ~TaskThreads();

  [[nodiscard]] size_t capacity() const { return capacity_; }
  // Starts the spare threads before the first job, when the process may already be at its limit.
  void start_early();
  void submit(Client& client, Job& job);
  // Drops the client's waiting jobs and waits for its running ones. Call it before the client is destroyed.
  void remove(Client& client);

 private:
  struct Lane {
    LaneId id;
    IntrusiveList<Job> waiting;
    size_t running = 0;
  };
  using Lock = std::unique_lock<std::mutex>;

  bool start_first_thread();
  void work();
  // The caller of these methods holds the mutex.
  bool keep_idle(size_t count);
  void sort_submitted();
  Lane& lane_of(LaneId id);
  bool has_thread_for(const Lane& lane);
  std::list<Lane>::iterator next_lane();
  bool run_next(Lock& lock);
  bool await_job(Lock& lock);

  const size_t capacity_;
  const std::chrono::milliseconds idle_time_;
  cpu_set_t cores_{};  // These are the creator's cores. A worker must not inherit the single core of a pinned shard.
  JobStack submitted_;
  std::atomic<bool> started_{false};  // Once it is set, a thread exists and the descriptors do not change.
  int submitted_fd_ = -1;
  int epoll_fd_ = -1;

  std::mutex mutex_;  // It guards the members below.
  std::condition_variable changed_;
  std::list<Lane> lanes_;
  size_t threads_ = 0;
  size_t running_ = 0;
  std::optional<pthread_t> last_ended_;  // The next thread that ends joins it, or else the destructor does.
  std::optional<std::chrono::steady_clock::time_point> start_failed_at_;
  bool stopping_ = false;
};

// Starts a thread that blocks all signals, and returns whether that succeeded.
bool start_thread_without_signals(pthread_t& thread, void* (*body)(void*), void* argument);

}  // namespace pelton
