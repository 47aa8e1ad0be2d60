#include "reactor/epoll/file_workers.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "reactor/base/check.h"
#include "reactor/linux/disk_id.h"
#include "reactor/linux/pipe_pool.h"
#include "reactor/linux/posix_files.h"
#include "reactor/linux/task_threads.h"

namespace pelton {
namespace {

using JobKind = FileJob::Kind;

bool is_read(const FileJob& job) {
  return job.kind == JobKind::kRead || job.kind == JobKind::kReadAhead || job.kind == JobKind::kFill ||
         job.kind == JobKind::kLookUp;
}

uint64_t disk_id_of_read(const FileJob& job) {
  return job.kind == JobKind::kLookUp ? disk_id_of_path(job.path) : disk_id_of_file(job.range.file);
}

size_t threads_for_reads(size_t threads) { return std::max<size_t>(threads, 2) - 1; }

void prefetch(const FileRange& range) {
  (void)::posix_fadvise(range.file, static_cast<off_t>(range.position), static_cast<off_t>(range.length),
                        POSIX_FADV_WILLNEED);
}

int64_t negated_errno(int result) { return result == 0 ? 0 : -errno; }

int64_t perform(const FileJob& job) {
  const FileRange& range = job.range;
  switch (job.kind) {
    case JobKind::kRead: {
      if (range.length > 0) prefetch(range);
      Result<size_t> got = PosixFiles().pread(range.file, job.into, job.position);
      return got ? static_cast<int64_t>(*got) : -got.error().code;
    }
    case JobKind::kReadAhead:
      prefetch(range);
      return 0;
    case JobKind::kFill:
      return posix::fill_pipe(job.pipe, range.file, range.position, range.length);
    case JobKind::kLookUp: {
      struct stat unused{};
      return negated_errno(::stat(job.path, &unused));
    }
    case JobKind::kWrite: {
      ssize_t wrote = ::pwritev(range.file, job.write->pieces, job.write->count, static_cast<off_t>(job.position));
      return wrote >= 0 ? wrote : -errno;
    }
    case JobKind::kWriteBack:
      PosixFiles().start_writeback(range.file, range.position, range.length);
      return 0;
    case JobKind::kSync:
      return negated_errno(::fdatasync(range.file));
    // fdatasync is not enough: ext4 may skip the journal commit if the directory has not grown.
    case JobKind::kSyncDirectory:
      return negated_errno(::fsync(range.file));
    case JobKind::kUnlink:
      return negated_errno(::unlink(job.path));
    case JobKind::kRemoveDirectory:
      return negated_errno(::rmdir(job.path));
  }
  std::unreachable();
}

}  // namespace

FileWorkers::FileWorkers(uint32_t most_threads, uint32_t most_reads, const int& wake_fd)
    : most_threads_(most_threads),
      most_reads_(most_reads),
      wake_fd_(wake_fd),
      read_limit_(threads_for_reads(most_threads)) {
  CHECK(most_reads > 0, "reads need a thread");
  (void)::sched_getaffinity(0, sizeof cores_, &cores_);
}

FileWorkers::~FileWorkers() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  has_work_.notify_all();
  for (pthread_t thread : threads_) ::pthread_join(thread, nullptr);
}

bool FileWorkers::submit(const FileJob& job) {
  if (job.kind == JobKind::kReadAhead && unfinished_reads_ >= most_reads_ + kMostWaitingReads) return false;
  // A write-back keeps its thread for as long as the disk's queue is full, and syncs need the same threads.
  if (job.kind == JobKind::kWriteBack && std::exchange(writes_back_, true)) return false;
  if (job.done != nullptr) job.done->mark_started();
  Entry& entry = unused_.empty() ? entries_.emplace_back() : unused_.front();
  entry.unlink();
  entry.job = job;
  if (is_read(job)) ++unfinished_reads_;
  const uint64_t disk_id = is_read(job) ? disk_id_of_read(job) : 0;

  std::unique_lock lock(mutex_);
  entry.disk = is_read(job) ? &disks_[disk_id] : nullptr;
  (job.kind == JobKind::kReadAhead ? entry.disk->hints : is_read(job) ? entry.disk->reads : writes_).push_back(entry);
  ++(is_read(job) ? entry.disk->active : active_writes_);
  if (is_read(job) && job.done != nullptr) ++entry.disk->awaited;
  size_t useful_threads = active_writes_;
  for (const auto& [id, disk] : disks_) useful_threads += std::min<size_t>(disk.active, most_reads_);
  lock.unlock();
  has_work_.notify_one();
  if (threads_.size() < std::min<size_t>(useful_threads, most_threads_)) start_thread();
  if (threads_.empty()) {
    lock.lock();
    run(*take_next(), lock);
  }
  return true;
}

void FileWorkers::collect(ReadyList& ended) {
  if (entries_.empty()) return;
  std::lock_guard lock(mutex_);
  for (const Entry& entry : finished_) {
    if (is_read(entry.job)) --unfinished_reads_;
    if (entry.job.kind == JobKind::kWriteBack) writes_back_ = false;
    if (entry.job.done == nullptr) continue;
    entry.job.done->set_result(entry.result);
    ended.push_back(*entry.job.done);
  }
  unused_.splice(unused_.begin(), finished_);
}

StalledReads FileWorkers::stalled_reads(uint32_t calls) {
  StalledReads found;
  std::lock_guard lock(mutex_);
  for (auto& [id, disk] : disks_) disk.idle_calls += disk.awaited > 0 ? 1 : 0;
  for (const Entry& entry : entries_) {
    if (entry.disk == nullptr || entry.disk->idle_calls <= calls || entry.job.done == nullptr) continue;
    found.add(entry.job.range.file, entry.job.path);
  }
  return found;
}

void FileWorkers::start_thread() {
  auto body = [](void* self) -> void* {
    static_cast<FileWorkers*>(self)->work();
    return nullptr;
  };
  pthread_t thread{};
  std::lock_guard lock(mutex_);
  bool started = start_thread_without_signals(thread, body, this);
  if (started) threads_.push_back(thread);
  // At the limit on processes, one of the existing threads is kept for syncs.
  read_limit_ = threads_for_reads(started ? most_threads_ : threads_.size());
}

void FileWorkers::work() {
  ::pthread_setname_np(::pthread_self(), "file-worker");
  (void)::sched_setaffinity(0, sizeof cores_, &cores_);
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    if (Entry* entry = take_next())
      run(*entry, lock);
    else
      has_work_.wait(lock);
  }
}

// Writes go first, except that one read may always run, so that a steady stream of syncs cannot starve the readers.
// A hint serves a later fetch, so it runs only when no other read is waiting.
FileWorkers::Entry* FileWorkers::take_next() {
  IntrusiveList<Entry>* queue = &writes_;
  for (auto& [id, disk] : disks_) {
    if (running_reads_ >= (writes_.empty() ? read_limit_ : 1)) break;
    if (disk.running == disk.active || disk.running >= most_reads_) continue;
    queue = disk.reads.empty() ? &disk.hints : &disk.reads;
    ++disk.running;
    ++running_reads_;
    break;
  }
  if (queue->empty()) return nullptr;
  Entry& entry = queue->front();
  queue->pop_front();
  return &entry;
}

void FileWorkers::run(Entry& entry, std::unique_lock<std::mutex>& lock) {
  lock.unlock();
  int64_t result = 0;
  do result = perform(entry.job);
  while (result == -EINTR);
  lock.lock();
  entry.result = static_cast<int32_t>(result);
  if (entry.disk != nullptr) {
    --running_reads_;
    --entry.disk->running;
    if (entry.job.done != nullptr) {
      --entry.disk->awaited;
      entry.disk->idle_calls = 0;
    }
  }
  --(entry.disk != nullptr ? entry.disk->active : active_writes_);
  entry.disk = nullptr;
  bool is_first = finished_.empty();
  finished_.push_back(entry);
  if (!is_first) return;
  lock.unlock();
  (void)::eventfd_write(wake_fd_, 1);
  lock.lock();
}

}  // namespace pelton
