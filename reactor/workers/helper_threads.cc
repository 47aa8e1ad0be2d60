#include "reactor/workers/helper_threads.h"

#include <algorithm>
#include <ctime>
#include <system_error>

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include "reactor/core/cores.h"

namespace pelton {
namespace {

// A helper gets a third of a core that a shard wants too.
constexpr int kNice = 5;
// Without threads a job begins within this time.
constexpr uint64_t kLongestDelayNs = 5'000'000;

// Workers have a low priority, so the elapsed time would also count the work of the shards that preempt them.
uint64_t thread_cpu_time_ns() {
  timespec now{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(now.tv_nsec);
}

}  // namespace

HelperThreads::HelperThreads(size_t shards, const Options& options, MakeContext make_context)
    : make_context_(make_context),
      admissions_(shards, HelperAdmission(options.jobs)),
      memory_(options.byte_limit),
      helpers_(options.threads == 0 ? 0 : static_cast<size_t>(options.threads) + 1) {}

HelperThreads::~HelperThreads() {
  ending_ = true;
  for (Helper& helper : helpers_) {
    helper.bell.ring();
    if (helper.thread.joinable()) helper.thread.join();
  }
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
  for (Helper& helper : for_all_jobs()) start(helper);
  if (has_short) start(for_short_jobs());
  return std::ranges::any_of(for_all_jobs(), [](const Helper& helper) { return helper.runs.load(); });
}

// One that could not be started is tried again with the next job.
void HelperThreads::start(Helper& helper) {
  while (!helper.runs && helper.bell.works()) {
    // Another shard is at it, and may fail: a job that was taken meanwhile would never end.
    if (helper.claimed.exchange(true)) {
      std::this_thread::yield();
      continue;
    }
    try {
      helper.thread = std::thread([this, &helper, context = make_context_(stopping_)] { run(helper, *context); });
      helper.runs = true;
    } catch (const std::system_error&) {
      helper.claimed = false;
      return;
    }
  }
}

void HelperThreads::release(HelperLoan& loan, size_t bytes) {
  if (helpers_.empty() || bytes == 0) return;
  memory_.take_back(loan, bytes);
  wake_one();
}

HelperThreads::Usage HelperThreads::usage() const {
  return {.waiting = waiting_, .running = running_, .reserved = memory_.lent(), .refused = refused_};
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
  for (Helper& helper : for_all_jobs())
    if (helper.bell.ring()) return;
  if (all_long()) for_short_jobs().bell.ring();
}

// ---------------------------------------------------------------- on helpers

void HelperThreads::run(Helper& helper, HelperContext& context) {
  run_on_any_core();
  ::pthread_setname_np(::pthread_self(), "helper");
  // Where it is forbidden the helper competes as an equal: slower shards, nothing wrong.
  (void)::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kNice);
  for (helper.bell.listen(); !ending_; helper.bell.listen()) {
    if (HelperJob* job = take(&helper == &for_short_jobs())) {
      helper.bell.ignore();
      wake_one();
      work(*job, context);
    } else {
      helper.bell.sleep();
    }
  }
}

// The next job in turn, with what it reserves; nullptr: there is none for this thread.
HelperJob* HelperThreads::take(bool for_short) {
  std::lock_guard lock(turns_mutex_);
  if (for_short && !all_long()) return nullptr;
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

void HelperThreads::work(HelperJob& job, HelperContext& context) {
  uint64_t* cpu_ns = job.turn_.cpu_ns;
  const uint64_t before_ns = cpu_ns != nullptr ? thread_cpu_time_ns() : 0;
  job.work_(job.owner_, context);
  if (cpu_ns != nullptr) *cpu_ns += thread_cpu_time_ns() - before_ns;
  --running_;
  if (!job.is_short()) --long_running_;
  job.home_->send_from_outside(job.message_);
}

}  // namespace pelton
