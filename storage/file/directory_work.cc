#include "storage/file/directory_work.h"

#include <algorithm>
#include <mutex>
#include <ranges>
#include <utility>

#include "reactor/base/invariant.h"
#include "storage/file/drain.h"
#include "storage/file/paced_files.h"

namespace pelton::storage {

struct DirectoryWork::Job {
  // finish() competes with the worker thread. The first caller does the work, and the second waits for it.
  void perform(FileSystem& files) {
    const std::scoped_lock lock(mutex);
    if (work) outcome = std::exchange(work, nullptr)(files);
  }

  std::string directory;
  const void* owner = nullptr;
  Done done;
  DiskQueue queue = DiskQueue::kJobs;
  bool only_waits = false;
  uint64_t latest_start = 0;  // The lane starts it after at most this many jobs in all.
  bool awaited = false;
  bool started = false;
  bool completed = false;

  std::mutex mutex;  // It guards the members below.
  Work work;
  Status outcome;
};

void DirectoryWork::Lane::add(const std::shared_ptr<Job>& job) {
  auto& jobs = job->awaited ? awaited : others;
  jobs.push_back(job);
  job->latest_start =
      starts + (job->awaited ? jobs.size() + (jobs.size() / kMaxAwaitedInARow) : jobs.size() * (kMaxAwaitedInARow + 1));
}

std::shared_ptr<DirectoryWork::Job> DirectoryWork::Lane::take_next() {
  while (!awaited.empty() && awaited.front()->started) awaited.pop_front();
  while (!others.empty() && (others.front()->started || others.front()->awaited)) others.pop_front();
  const bool passes_others = !others.empty() && !awaited.empty() && awaited_in_a_row < kMaxAwaitedInARow;
  awaited_in_a_row = passes_others ? awaited_in_a_row + 1 : 0;
  auto& jobs = passes_others || others.empty() ? awaited : others;
  if (jobs.empty()) return nullptr;
  std::shared_ptr<Job> job = std::move(jobs.front());
  jobs.pop_front();
  expect_invariant(starts++ <= job->latest_start, "later jobs pass a waiting one only a bounded number of times");
  return job;
}

DirectoryWork::~DirectoryWork() {
  for (auto& [name, lane] : lanes_) {
    lane.awaited.clear();
    lane.others.clear();
    for (const Runner& runner : lane.runners) {
      if (runner.job) runner.job->completed = true;
    }
  }
  queues_.clear();
  const auto is_running = [](const auto& lane) {
    return std::ranges::any_of(lane.second.runners, [](const Runner& each) { return each.job != nullptr; });
  };
  drain(io_, [&] { return std::ranges::any_of(lanes_, is_running); });
}

DirectoryWork::Lane& DirectoryWork::lane_of(const std::string& directory) {
  return lanes_[directory.substr(0, directory.rfind('/'))];
}

void DirectoryWork::run(const std::string& directory, const void* owner, Work work, Done done, DiskQueue kind) {
  auto job = std::make_shared<Job>();
  job->directory = directory;
  job->owner = owner;
  job->queue = kind;
  job->only_waits = !work;
  job->work = std::move(work);
  job->done = std::move(done);
  auto& queue = queues_[directory];
  Lane& lane = lane_of(directory);
  if (queue.empty()) lane.add(job);
  queue.push_back(job);
  start_jobs(lane);
  if (kind != DiskQueue::kWrites || job->started || !lane.watch) return;
  // Appends now wait for the earlier jobs of the directory, or else for all runners.
  for (Runner& runner : lane.runners) {
    if (!runner.job || (queue.front()->started && runner.job != queue.front())) continue;
    if (std::exchange(runner.job->queue, kind) != kind) lane.watch->track(kind, runner.operation, io_.now_ns());
  }
  for (const std::shared_ptr<Job>& earlier : queue) earlier->queue = kind;
}

void DirectoryWork::detach(const std::string& directory, const void* owner) {
  const auto queue = queues_.find(directory);
  if (queue == queues_.end()) return;
  for (const std::shared_ptr<Job>& job : queue->second) {
    if (job->owner == owner) job->done = nullptr;
  }
}

void DirectoryWork::cancel(const std::string& directory, const void* owner) {
  const auto queue = queues_.find(directory);
  if (queue == queues_.end()) return;
  for (const std::shared_ptr<Job>& job : queue->second) {
    if (job->owner != owner) continue;
    job->done = nullptr;
    const std::scoped_lock lock(job->mutex);
    job->work = nullptr;
  }
}

void DirectoryWork::cancel(const void* owner) {
  for (const auto& [directory, jobs] : queues_) cancel(directory, owner);
}

bool DirectoryWork::has_jobs(const void* owner) const {
  return std::ranges::any_of(queues_, [&](const auto& queue) {
    return std::ranges::any_of(queue.second, [&](const auto& job) { return job->owner == owner; });
  });
}

void DirectoryWork::prioritize(const std::string& directory) {
  const auto queue = queues_.find(directory);
  if (queue == queues_.end()) return;
  // The marked jobs are at the front of their queue.
  for (const std::shared_ptr<Job>& job : queue->second | std::views::reverse) {
    if (std::exchange(job->awaited, true)) return;
  }
  if (!queue->second.front()->started) lane_of(directory).add(queue->second.front());
}

void DirectoryWork::finish(const std::string& directory) {
  Lane& lane = lane_of(directory);
  for (auto queue = queues_.find(directory); queue != queues_.end(); queue = queues_.find(directory)) {
    const std::shared_ptr<Job> job = queue->second.front();
    job->started = true;
    job->perform(io_.files());
    complete(job);
  }
  start_jobs(lane);
}

void DirectoryWork::finish_all() {
  while (!queues_.empty()) finish(std::string(queues_.begin()->first));
}

void DirectoryWork::start_jobs(Lane& lane) {
  for (Runner& runner : lane.runners) {
    if (runner.job) continue;
    runner.job = lane.take_next();
    if (!runner.job) return;
    runner.job->started = true;
    runner.parent = this;
    runner.lane = &lane;
    const std::string_view directory = runner.job->directory;
    const std::string_view parent = directory.substr(0, directory.rfind('/'));
    const bool paced = parent.ends_with(kPacedLane);
    runner.task.on_disk(paced ? parent.substr(0, parent.size() - kPacedLane.size()) : parent);
    if (paced) ++runner.task.disk;  // This is the disk's id for bulk work.
    if (lane.watch) lane.watch->track(runner.job->queue, runner.operation, io_.now_ns());
    io_.run_task(runner.task);
  }
}

void DirectoryWork::complete(std::shared_ptr<Job> job) {
  while (job && !std::exchange(job->completed, true)) {
    const auto queue = queues_.find(job->directory);
    queue->second.pop_front();
    std::shared_ptr<Job> next;
    if (queue->second.empty()) {
      queues_.erase(queue);
    } else if (queue->second.front()->only_waits) {
      next = queue->second.front();
      next->started = true;
    } else {
      lane_of(job->directory).add(queue->second.front());
    }
    if (job->done) std::exchange(job->done, nullptr)(job->outcome);
    job = std::move(next);
  }
}

int32_t DirectoryWork::Runner::work(FileSystem& files) {
  job->perform(files);
  return 0;
}

// A negative result means that the task has not run.
void DirectoryWork::Runner::on_done(int32_t result) {
  const std::shared_ptr<Job> ended = std::exchange(job, nullptr);
  operation.end(parent->io_.now_ns());
  if (result < 0) ended->outcome = sys_error(-result);
  parent->complete(ended);
  parent->start_jobs(*lane);
}

}  // namespace pelton::storage
