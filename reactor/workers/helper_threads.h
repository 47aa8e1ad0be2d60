// HelperThreads: a pool of threads for computations that would stall a shard, such as compressing a large batch, and
// one more thread that runs short jobs while all of those are busy with long ones. A job is
// embedded in what needs it; its end comes home as a message.
//
// Owner: whoever makes the shards; destroyed before them and after their loops have ended. submit(), release() and
// usage() are called on shards and take no lock: a helper that has lost its core holds no shard up. The first thread
// starts with the first job (a shard that comes meanwhile waits for that) or earlier. Workers start the others on
// demand, and idle ones end, except for the last. All run on any core and yield to the shards.
// Invariants: clients take turns (HelperTurns); jobs of one client begin in the order in which they were submitted,
// whatever their shards, so that a job never waits for a later one. Jobs and memory are bounded (helper_limits.h).
// With no threads (simulation: one thread for everything) a job runs on its shard's loop after a random
// time, so that jobs end in any order.
//
// When the last free worker takes a job, it starts another thread, so that no shard waits in pthread_create. At a
// thread limit, jobs wait for the workers that exist. After 5 s without a job, a worker frees its codec contexts and
// ends, unless it is the only free one.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "reactor/core/shard.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/linux/doorbell.h"
#include "reactor/workers/helper_limits.h"
#include "reactor/workers/helper_turns.h"
#include "reactor/workers/worker_signal.h"

namespace pelton {

class HelperThreads;

// What one helper keeps between jobs: working memory. The helper creates it, and frees it when it is idle.
class HelperContext {
 public:
  virtual ~HelperContext() = default;
};

class HelperJob : public HelperPlace {
 public:
  // work: on a helper; touches nothing but what belongs to the job. done: on the shard that submitted it.
  template <auto Work, auto Done, class Owner>
  static HelperJob bind(Owner* owner) {
    return HelperJob(
        owner, [](void* self, HelperContext& context) { (static_cast<Owner*>(self)->*Work)(context); },
        [](void* self, Shard& here) { (static_cast<Owner*>(self)->*Done)(here); });
  }
  HelperJob(const HelperJob& other) : HelperJob(other.owner_, other.work_, other.done_) {}
  HelperJob& operator=(const HelperJob&) = delete;

 private:
  friend class HelperThreads;
  using Work = void (*)(void* owner, HelperContext& context);
  using Done = void (*)(void* owner, Shard& here);
  HelperJob(void* owner, Work work, Done done)
      : owner_(owner),
        work_(work),
        done_(done),
        message_(Message::bind<&HelperJob::arrived>(this)),
        delay_(Timer::bind<&HelperJob::run_here>(this)) {}

  void arrived(Shard& here);
  void run_here();

  void* owner_;
  Work work_;
  Done done_;
  HelperTurn turn_;
  HelperJob* submitted_before_ = nullptr;  // until a helper has put it in line
  size_t bytes_ = 0;
  HelperLoan* loan_ = nullptr;
  Shard* home_ = nullptr;
  HelperThreads* helpers_ = nullptr;
  Message message_;
  Timer delay_;  // without threads only
};

class HelperThreads {
 public:
  struct Options {
    int threads = 1;                    // The pool grows to this size.
    HelperAdmission::Limits jobs = {};  // of each shard
    size_t byte_limit = size_t{64} << 20;
    int idle_ms = 5'000;
  };
  using MakeContext = std::unique_ptr<HelperContext> (*)(const std::atomic<bool>& stopping);

  HelperThreads(size_t shards, const Options& options, MakeContext make_context);
  HelperThreads(const HelperThreads&) = delete;
  HelperThreads& operator=(const HelperThreads&) = delete;
  // Ends after the jobs under way; those that wait are dropped.
  ~HelperThreads();

  // Without waiting for the first job, which tries again what fails here.
  void start_early();
  // False: too many are away (or no thread can be had), and the job was not taken.
  bool submit(Shard& home, HelperJob& job, const HelperTurn& turn);
  // The same; takes `bytes` up in `loan`, for the job's result, before the job begins.
  bool submit(Shard& home, HelperJob& job, const HelperTurn& turn, HelperLoan& loan, size_t bytes);
  // Gives a part of the loan back.
  void release(HelperLoan& loan, size_t bytes);
  struct Usage {
    size_t waiting = 0;   // jobs
    size_t running = 0;
    size_t reserved = 0;  // bytes, of all loans
    uint64_t refused = 0; // jobs that were not taken, since the start
    size_t threads = 0;   // The thread for short jobs does not count.
  };
  Usage usage() const;
  size_t byte_limit() const { return memory_.limit(); }
  // Contexts are told to end their work early, for ever.
  void stop() { stopping_.store(true, std::memory_order_relaxed); }

 private:
  friend class HelperJob;
  // Lets one of several shards start a thread.
  struct Start {
    std::atomic<bool> claimed{false};  // its thread runs, or a shard is starting it
    std::atomic<bool> runs{false};
  };
  struct Helper {
    std::thread thread;  // A thread that has ended is joined when its slot is used again.
    bool in_use = false;
  };

  // --- on shards ---
  bool enqueue(Shard& home, HelperJob& job, const HelperTurn& turn);
  bool start_threads(bool has_short);
  void start_once(Start& start, bool (HelperThreads::*launch)());
  bool start_first();
  bool start_short();
  HelperContext& own_context();
  // --- anywhere ---
  void wake_one();
  bool add_thread();
  bool all_long() const { return long_running_ >= threads_; }
  // --- on helpers ---
  void run(Helper& helper);
  void run_short();
  bool retire(Helper& helper);
  HelperJob* take(bool for_short);
  void line_up_submitted();
  void work(HelperJob& job, std::unique_ptr<HelperContext>& context);

  const MakeContext make_context_;
  const int idle_ms_;
  std::vector<HelperAdmission> admissions_;  // by shard
  HelperMemory memory_;
  std::atomic<HelperJob*> submitted_{nullptr};  // the newest first
  std::atomic<size_t> waiting_{0};
  std::atomic<size_t> running_{0};
  std::atomic<size_t> long_running_{0};  // of those, that are not short
  std::atomic<uint64_t> refused_{0};
  std::atomic<bool> stopping_{false};
  std::atomic<bool> ending_{false};
  std::mutex turns_mutex_;  // Helpers hold it to use turns_ and to start or end a thread.
  HelperTurns turns_;
  std::unique_ptr<HelperContext> own_context_;  // without threads
  std::vector<Helper> helpers_;                 // none without threads
  std::atomic<size_t> threads_{0};              // This many of helpers_ are in use.
  std::optional<WorkerSignal> signal_;          // Like short_bell_, it exists only with threads.
  std::optional<Doorbell> short_bell_;
  std::thread short_thread_;
  Start first_start_, short_start_;
};

}  // namespace pelton
