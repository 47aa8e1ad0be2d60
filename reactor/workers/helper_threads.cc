#include "reactor/workers/helper_threads.h"

#include <algorithm>
#include <ctime>
#include <system_error>

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include "reactor/core/cores.h"
#include "reactor/core/time_slice.h"

namespace pelton {
namespace {

// A helper gets a third of a core that a shard wants too.
constexpr int kNice = 5;
// A worker starts at most this many threads before it runs its own job.
constexpr size_t kMaxStarts = 16;
// Without threads a job begins within this time.
constexpr uint64_t kLongestDelayNs = 5'000'000;

// Workers have a low priority, so the elapsed time would also count the work of the shards that preempt them.
uint64_t thread_cpu_time_ns() {
  timespec now{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(now.tv_nsec);
}

void become_helper() {
  run_on_any_core();
  ::pthread_setname_np(::pthread_self(), "helper");
  // Where it is forbidden the helper competes as an equal: slower shards, nothing wrong.
  (void)::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kNice);
  request_time_slice(TimeSlice::kDefault);
}

template <class Body>
bool try_start(std::thread& thread, Body body) {
  try {
    thread = std::thread(body);
    return true;
  } catch (const std::system_error&) {
    return false;
  }
}

}  // namespace

HelperThreads::HelperThreads(size_t shards, const Options& options, MakeContext make_context)
    : make_context_(make_context),
      idle_ms_(options.idle_ms),
      admissions_(shards, HelperAdmission(options.jobs)),
      memory_(options.byte_limit),
      helpers_(static_cast<size_t>(options.threads)) {
  if (helpers_.empty()) return;
  signal_.emplace();
  short_bell_.emplace();
}

HelperThreads::~HelperThreads() {
  if (helpers_.empty()) return;
  {
    std::lock_guard lock(turns_mutex_);  // No thread starts after this.
    ending_ = true;
  }
  signal_->notify();
  short_bell_->ring();
  for (Helper& helper : helpers_)
    if (helper.thread.joinable()) helper.thread.join();
  if (short_thread_.joinable()) short_thread_.join();
  turns_.clear();
}

// ---------------------------------------------------------------- on shards

bool HelperThreads::submit(Shard& home, HelperJob& job, const HelperTurn& turn) {
  job.loan_ = nullptr;
  job.bytes_ = 0;
  return enqueue(home, job, turn);
}

bool HelperThreads::submit(Shard& home, HelperJob& job, const HelperTurn& turn, HelperLoan& loan, size_t bytes) {
  job.loan_ = bytes > 0 ? &loan : nullptr;
  job.bytes_ = bytes;
  return enqueue(home, job, turn);
}

bool HelperThreads::enqueue(Shard& home, HelperJob& job, const HelperTurn& turn) {
  job.home_ = &home;
  job.helpers_ = this;
  if (helpers_.empty()) {
    uint64_t delay = home.io().random() % kLongestDelayNs;
    home.loop().timers().start(job.delay_, home.loop().now_ns() + delay);
    return true;
  }
  if (!start_threads(turn.cost_ns <= HelperTurn::kShortNs) || !admissions_[home.id()].admit(turn)) {
    ++refused_;
    return false;
  }
  job.turn_ = turn;
  ++waiting_;
  job.submitted_before_ = submitted_;
  while (!submitted_.compare_exchange_weak(job.submitted_before_, &job)) {
  }
  wake_one();
  return true;
}

void HelperThreads::start_early() {
  if (!helpers_.empty()) start_threads(false);
}

bool HelperThreads::start_threads(bool has_short) {
  start_once(first_start_, &HelperThreads::start_first);
  if (!first_start_.runs) return false;
  if (has_short) start_once(short_start_, &HelperThreads::start_short);
  return true;
}

// One that could not be started is tried again with the next job.
void HelperThreads::start_once(Start& start, bool (HelperThreads::*launch)()) {
  while (!start.runs) {
    // Another shard is at it, and may fail: a job that was taken meanwhile would never end.
    if (start.claimed.exchange(true)) {
      std::this_thread::yield();
    } else if ((this->*launch)()) {
      start.runs = true;
    } else {
      start.claimed = false;
      return;
    }
  }
}

// This needs no lock, because the new thread uses helpers_ only after its first job.
bool HelperThreads::start_first() { return signal_->works() && add_thread(); }

bool HelperThreads::start_short() {
  return short_bell_->works() && try_start(short_thread_, [this] { run_short(); });
}

void HelperThreads::release(HelperLoan& loan, size_t bytes) {
  if (helpers_.empty() || bytes == 0) return;
  memory_.take_back(loan, bytes);
  wake_one();
}

HelperThreads::Usage HelperThreads::usage() const {
  return {.waiting = waiting_, .running = running_, .reserved = memory_.lent(), .refused = refused_,
          .threads = threads_};
}

HelperContext& HelperThreads::own_context() {
  if (own_context_ == nullptr) own_context_ = make_context_(stopping_);
  return *own_context_;
}

void HelperJob::arrived(Shard& here) {
  helpers_->admissions_[here.id()].came_home(turn_);
  done_(owner_, here);
}

void HelperJob::run_here() {
  work_(owner_, helpers_->own_context());
  done_(owner_, *home_);
}

// Who takes a job wakes the next.
void HelperThreads::wake_one() {
  if (waiting_ == 0) return;
  signal_->notify();
  if (all_long()) short_bell_->ring();
}

// At a thread limit, jobs wait for the threads that exist.
bool HelperThreads::add_thread() {
  Helper& helper = *std::ranges::find(helpers_, false, &Helper::in_use);
  if (helper.thread.joinable()) helper.thread.join();
  if (!try_start(helper.thread, [this, &helper] { run(helper); })) return false;
  helper.in_use = true;
  ++threads_;
  return true;
}

// ---------------------------------------------------------------- on helpers

void HelperThreads::run(Helper& helper) {
  become_helper();
  std::unique_ptr<HelperContext> context;
  for (signal_->listen(); !ending_; signal_->listen()) {
    HelperJob* job = take(false);
    const bool has_surplus = context != nullptr || threads_ > 1;
    const bool idle = job == nullptr && !signal_->wait(has_surplus ? idle_ms_ : WorkerSignal::kNoTimeout);
    signal_->ignore();
    if (job != nullptr) {
      work(*job, context);
    } else if (idle) {
      context.reset();
      short_bell_->ring();  // That thread then frees its context too.
      if (retire(helper)) return;
    }
  }
  signal_->notify();  // Each thread that ends wakes the next.
}

void HelperThreads::run_short() {
  become_helper();
  std::unique_ptr<HelperContext> context;
  for (short_bell_->listen(); !ending_; short_bell_->listen()) {
    if (HelperJob* job = take(true)) {
      short_bell_->ignore();
      work(*job, context);
    } else {
      if (running_ == 0) context.reset();
      short_bell_->sleep();
    }
  }
}

// A thread ends only if another one is free to take the next job.
bool HelperThreads::retire(Helper& helper) {
  std::lock_guard lock(turns_mutex_);
  if (threads_ <= running_ + 1) return false;
  helper.in_use = false;
  --threads_;
  return true;
}

// The next job in turn, with what it reserves; nullptr: there is none for this thread.
HelperJob* HelperThreads::take(bool for_short) {
  std::lock_guard lock(turns_mutex_);
  if (ending_ || (for_short && !all_long())) return nullptr;
  line_up_submitted();
  auto may_begin = [this](const HelperPlace& place) {
    const auto& job = static_cast<const HelperJob&>(place);
    return job.loan_ == nullptr || memory_.may_lend(*job.loan_, job.bytes_);
  };
  auto* job = static_cast<HelperJob*>(for_short ? turns_.take_short(may_begin) : turns_.take(may_begin));
  if (job == nullptr) return nullptr;
  if (job->loan_ != nullptr) memory_.lend(*job->loan_, job->bytes_);
  --waiting_;
  ++running_;
  if (!job->is_short()) ++long_running_;
  // One thread stays free for the next job, so that no shard has to start one.
  const size_t wanted = std::min({running_ + std::max<size_t>(waiting_, 1), threads_ + kMaxStarts, helpers_.size()});
  while (threads_ < wanted && add_thread()) {
  }
  return job;
}

void HelperThreads::line_up_submitted() {
  IntrusiveList<HelperPlace, HelperTag> oldest_first;
  for (HelperJob* job = submitted_.exchange(nullptr); job != nullptr; job = job->submitted_before_)
    oldest_first.push_front(*job);
  while (!oldest_first.empty()) {
    auto& job = static_cast<HelperJob&>(oldest_first.front());
    oldest_first.pop_front();
    turns_.add(job, job.turn_);
  }
}

void HelperThreads::work(HelperJob& job, std::unique_ptr<HelperContext>& context) {
  wake_one();
  if (context == nullptr) context = make_context_(stopping_);
  uint64_t* cpu_ns = job.turn_.cpu_ns;
  const uint64_t before_ns = cpu_ns != nullptr ? thread_cpu_time_ns() : 0;
  job.work_(job.owner_, *context);
  if (cpu_ns != nullptr) *cpu_ns += thread_cpu_time_ns() - before_ns;
  --running_;
  if (!job.is_short()) --long_running_;
  job.home_->send_from_outside(job.message_);
}

}  // namespace pelton
