#include "reactor/linux/task_threads.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>

#include "reactor/base/log.h"
#include "reactor/core/time_slice.h"

namespace pelton {
namespace {

constexpr auto kThreadStartPause = std::chrono::milliseconds(100);

void run_and_return(TaskThreads::Job& job) {
  TaskThreads::Client& client = *job.client;
  job.run();
  if (client.finished.push(job)) (void)::eventfd_write(client.wake_fd, 1);
}

}  // namespace

// The new thread inherits the signal mask, so there is no moment at which it could take a signal.
bool start_thread_without_signals(pthread_t& thread, void* (*body)(void*), void* argument) {
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  const bool started = ::pthread_create(&thread, nullptr, body, argument) == 0;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return started;
}

bool TaskThreads::JobStack::push(Job& job) {
  Job* top = top_.load();
  do job.below = top;
  while (!top_.compare_exchange_weak(top, &job));
  return top == nullptr;
}

IntrusiveList<TaskThreads::Job> TaskThreads::JobStack::take_all() {
  IntrusiveList<Job> jobs;
  if (top_.load() == nullptr) return jobs;
  for (Job* job = top_.exchange(nullptr); job != nullptr; job = job->below) jobs.push_front(*job);
  return jobs;
}

TaskThreads::TaskThreads(size_t capacity, std::chrono::milliseconds idle_time)
    : capacity_(capacity), idle_time_(idle_time) {
  (void)::sched_getaffinity(0, sizeof cores_, &cores_);
}

TaskThreads::~TaskThreads() {
  if (started_) {
    Lock lock(mutex_);
    stopping_ = true;
    (void)::eventfd_write(submitted_fd_, 1);
    changed_.wait(lock, [this] { return threads_ == 0; });
    ::pthread_join(*last_ended_, nullptr);
  }
  if (submitted_fd_ >= 0) ::close(submitted_fd_);
  if (epoll_fd_ >= 0) ::close(epoll_fd_);
}

void TaskThreads::start_early() {
  if (!start_first_thread()) return;
  const Lock lock(mutex_);
  keep_idle(kSpareThreads);
}

void TaskThreads::submit(Client& client, Job& job) {
  job.client = &client;
  if (!started_ && !start_first_thread()) return run_and_return(job);
  if (submitted_.push(job)) (void)::eventfd_write(submitted_fd_, 1);
}

void TaskThreads::remove(Client& client) {
  Lock lock(mutex_);
  sort_submitted();
  for (Lane& lane : lanes_) lane.waiting.remove_if([&](const Job& job) { return job.client == &client; });
  changed_.wait(lock, [&] { return client.running == 0; });
}

// An edge-triggered event wakes only the thread that called epoll_wait last, so that surplus threads time out.
bool TaskThreads::start_first_thread() {
  if (capacity_ == 0) return false;
  const Lock lock(mutex_);
  if (started_) return true;
  if (submitted_fd_ < 0) submitted_fd_ = ::eventfd(0, EFD_CLOEXEC);
  if (epoll_fd_ < 0) epoll_fd_ = ::epoll_create1(EPOLL_CLOEXEC);
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {}};
  if (::epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, submitted_fd_, &event) != 0 && errno != EEXIST) return false;
  started_ = keep_idle(1);
  return started_;
}

// Starts threads until `count` of them have no job, and returns whether that succeeded.
bool TaskThreads::keep_idle(size_t count) {
  const auto body = [](void* self) -> void* {
    static_cast<TaskThreads*>(self)->work();
    return nullptr;
  };
  for (; threads_ < running_ + count; ++threads_) {
    const auto now = std::chrono::steady_clock::now();
    if (start_failed_at_ && now < *start_failed_at_ + kThreadStartPause) return false;
    if (pthread_t thread{}; start_thread_without_signals(thread, body, this)) continue;
    if (!std::exchange(start_failed_at_, now)) {
      log_warn(
          "Cannot start more than {} file threads, so disk operations wait longer. Raise the limit on threads (ulimit "
          "-u, systemd TasksMax=, the container's pids limit)",
          threads_);
    }
    return false;
  }
  return true;
}

void TaskThreads::sort_submitted() {
  submitted_.take_all().clear_and_dispose([this](Job* job) { lane_of(job->lane).waiting.push_back(*job); });
}

TaskThreads::Lane& TaskThreads::lane_of(LaneId id) {
  Lane* unused = nullptr;
  for (Lane& lane : lanes_) {
    if (lane.id == id) return lane;
    if (lane.running == 0 && lane.waiting.empty()) unused = &lane;
  }
  if (unused == nullptr) unused = &lanes_.emplace_back();
  unused->id = id;
  return *unused;
}

// The last 3 idle threads go only to disk ids that have no running job. A log directory has up to 3 ids (its device,
// its path, and one for bulk work), so it cannot take every thread when it hangs.
bool TaskThreads::has_thread_for(const Lane& lane) {
  if (lane.running > 0) return keep_idle(kSpareThreads + 1);
  const auto uses_same_disk = [&](const Lane& other) { return other.running > 0 && other.id.disk == lane.id.disk; };
  return std::ranges::none_of(lanes_, uses_same_disk) || keep_idle(kSpareThreads);
}

// Returns the first lane that may start a job.
std::list<TaskThreads::Lane>::iterator TaskThreads::next_lane() {
  const size_t guaranteed = std::max<size_t>(capacity_ / 16, 2);
  const size_t limit = std::max(guaranteed, capacity_ - std::min(running_, capacity_));
  const size_t paced_limit = std::min(limit, 2 * guaranteed);
  return std::ranges::find_if(lanes_, [&](const Lane& lane) {
    return !lane.waiting.empty() && lane.running < (lane.id.paced ? paced_limit : limit) && has_thread_for(lane);
  });
}

// Returns whether there was a job to run.
bool TaskThreads::run_next(Lock& lock) {
  sort_submitted();
  const auto lane = next_lane();
  if (lane == lanes_.end()) return false;
  lanes_.splice(lanes_.end(), lanes_, lane);
  Job& job = lane->waiting.front();
  lane->waiting.pop_front();
  Client& client = *job.client;
  ++client.running;
  ++lane->running;
  ++running_;
  keep_idle(1);  // This job may hang, and shards start no further threads.
  const bool has_more = next_lane() != lanes_.end();
  lock.unlock();
  if (has_more) (void)::eventfd_write(submitted_fd_, 1);
  run_and_return(job);
  lock.lock();
  --running_;
  --lane->running;
  if (--client.running == 0) changed_.notify_all();
  return true;
}

// Returns false if the calling thread is no longer needed.
bool TaskThreads::await_job(Lock& lock) {
  const bool at_rest = threads_ <= kSpareThreads && running_ == 0;
  lock.unlock();
  epoll_event event{};
  const int events = ::epoll_wait(epoll_fd_, &event, 1, at_rest ? -1 : static_cast<int>(idle_time_.count()));
  lock.lock();
  return events != 0 || threads_ <= running_ + kSpareThreads;
}

void TaskThreads::work() {
  ::pthread_setname_np(::pthread_self(), "file-worker");
  (void)::sched_setaffinity(0, sizeof cores_, &cores_);
  request_time_slice(TimeSlice::kShort);
  Lock lock(mutex_);
  while (!stopping_ && (run_next(lock) || await_job(lock))) {
  }
  if (stopping_) (void)::eventfd_write(submitted_fd_, 1);
  const std::optional<pthread_t> previous = std::exchange(last_ended_, ::pthread_self());
  if (--threads_ == 0) changed_.notify_all();
  lock.unlock();
  if (previous) ::pthread_join(*previous, nullptr);
}

}  // namespace pelton
