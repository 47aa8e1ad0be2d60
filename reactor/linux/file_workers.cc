#include "reactor/linux/file_workers.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "reactor/base/check.h"
#include "reactor/linux/disk_id.h"
#include "reactor/linux/file_gates.h"
#include "reactor/linux/page_cache.h"
#include "reactor/linux/page_loading.h"
#include "reactor/linux/pipe_pool.h"
#include "reactor/linux/posix_files.h"

namespace pelton {
namespace {

using JobKind = FileJob::Kind;

bool is_read(const FileJob& job) {
  return job.kind == JobKind::kRead || job.kind == JobKind::kReadAhead || job.kind == JobKind::kFill ||
         job.kind == JobKind::kLookUp;
}

TaskThreads::LaneId lane_id_of(const FileJob& job) {
  if (job.kind == JobKind::kTask) return {job.task->disk, reinterpret_cast<uintptr_t>(job.task->work)};
  const auto kind = static_cast<uintptr_t>(is_read(job) ? JobKind::kRead : job.kind);
  if (job.kind == JobKind::kRemoveDirectory) return {disk_id_of_path(std::string(job.path) + '/'), kind};
  return {job.path != nullptr ? disk_id_of_path(job.path) : disk_id_of_file(job.range.file), kind};
}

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
      if (posix::buffered_reads_lock(range.file)) {
        const Status loaded = posix::load_pages(range.file, range.position, range.length);
        if (!loaded) return -loaded.error().code;
      }
      return posix::fill_pipe(job.pipe, range.file, range.position, range.length);
    case JobKind::kLookUp: {
      struct stat unused{};
      return negated_errno(::stat(job.path, &unused));
    }
    case JobKind::kWrite: {
      ssize_t wrote = ::pwritev(range.file, job.write->pieces, job.write->count, static_cast<off_t>(job.position));
      return wrote >= 0 ? wrote : -errno;
    }
    case JobKind::kSync:
      return negated_errno(::fdatasync(range.file));
    // fdatasync is not enough: ext4 may skip the journal commit if the directory has not grown.
    case JobKind::kSyncDirectory:
      return negated_errno(::fsync(range.file));
    case JobKind::kUnlink: {
      const posix::ClosedGate gate(job.path);
      return negated_errno(::unlink(job.path));
    }
    case JobKind::kRemoveDirectory:
      return negated_errno(::rmdir(job.path));
    case JobKind::kTask:
      posix::mark_file_thread();
      return job.task->work(job.task->owner, *job.files);
  }
  std::unreachable();
}

}  // namespace

void FileWorkers::Entry::run() {
  do result = static_cast<int32_t>(perform(job));
  while (result == -EINTR && job.kind != JobKind::kTask);
}

FileWorkers::FileWorkers(std::shared_ptr<TaskThreads> threads, uint32_t max_reads, const int& wake_fd, ReadyList& ended)
    : threads_(std::move(threads)), max_reads_(max_reads), ended_(ended), client_{.wake_fd = wake_fd} {
  CHECK(max_reads > 0, "reads need a thread");
}

bool FileWorkers::submit(const FileJob& job) {
  if (job.kind == JobKind::kReadAhead && unfinished_reads_ >= max_reads_ + kMostWaitingReads) return false;
  Entry& entry = prepare(job);
  // A cached range does not queue behind reads that wait for the disk.
  const bool may_queue = job.kind == JobKind::kRead && unfinished_reads_ >= max_reads_;
  if (const int64_t got = may_queue ? PageCache::read(job.range.file, job.into, job.position) : -EAGAIN; got >= 0) {
    finish(entry, static_cast<int32_t>(got));
  } else {
    start(entry);
  }
  return true;
}

FileWorkers::Entry& FileWorkers::prepare(const FileJob& job) {
  if (job.done != nullptr) job.done->mark_started();
  Entry& entry = unused_.empty() ? entries_.emplace_back() : static_cast<Entry&>(unused_.front());
  entry.unlink();
  entry.job = job;
  return entry;
}

void FileWorkers::start(Entry& entry) {
  entry.lane = lane_id_of(entry.job);
  if (!is_read(entry.job) || capacity() == 0) return threads_->submit(client_, entry);
  Disk& disk = disks_[entry.lane.disk];
  entry.disk = &disk;
  ++unfinished_reads_;
  if (entry.job.done != nullptr) ++disk.awaited;
  (entry.job.done != nullptr ? disk.reads : disk.hints).push_back(entry);
  start_reads(disk);
}

// A hint serves a later fetch, so it starts only when no other read is waiting.
void FileWorkers::start_reads(Disk& disk) {
  for (auto* queue : {&disk.reads, &disk.hints}) {
    for (; !queue->empty() && disk.in_pool < max_reads_; ++disk.in_pool) {
      TaskThreads::Job& job = queue->front();
      queue->pop_front();
      threads_->submit(client_, job);
    }
  }
}

void FileWorkers::finish(Entry& entry, int32_t result) {
  if (entry.job.done != nullptr) {
    entry.job.done->set_result(result);
    ended_.push_back(*entry.job.done);
  }
  if (Disk* disk = std::exchange(entry.disk, nullptr)) {
    --unfinished_reads_;
    --disk->in_pool;
    if (entry.job.done != nullptr) {
      --disk->awaited;
      disk->idle_calls = 0;
    }
    start_reads(*disk);
  }
  unused_.push_front(entry);
}

void FileWorkers::collect() {
  client_.finished.take_all().clear_and_dispose([this](TaskThreads::Job* job) {
    auto& entry = static_cast<Entry&>(*job);
    finish(entry, entry.result);
  });
}

StalledReads FileWorkers::stalled_reads(uint32_t calls) {
  StalledReads found;
  for (auto& [id, disk] : disks_) disk.idle_calls += disk.awaited > 0 ? 1 : 0;
  for (const Entry& entry : entries_) {
    if (entry.disk == nullptr || entry.disk->idle_calls <= calls || entry.job.done == nullptr) continue;
    found.add(entry.job.range.file, entry.job.path);
  }
  return found;
}

}  // namespace pelton
