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
  if (job.kind == JobKind::kTask) {
    return {job.task->disk, reinterpret_cast<uintptr_t>(job.task->work), job.task->paced};
  }
  const auto kind = static_cast<uintptr_t>(is_read(job) ? JobKind::kRead : job.kind);
  if (job.kind == JobKind::kRemoveDirectory) return {disk_id_of_path(std::string(job.path) + '/'), kind};
  return {job.path != nullptr ? disk_id_of_path(job.path) : disk_id_of_file(job.range.file), kind};
}

void prefetch(const FileRange& range) {
  (void)::posix_fadvise(range.file, static_cast<off_t>(range.position), static_cast<off_t>(range.length),
                        POSIX_FADV_WILLNEED);
}

// Returns what a read brings into the page cache.
FileRange range_of_read(const FileJob& job) {
  const bool has_range = job.kind != JobKind::kRead || job.range.length > 0;
  return has_range ? job.range : FileRange{job.range.file, job.position, job.into.size()};
}

// A read with RWF_NOWAIT would start the kernel's readahead for a range that is missing.
bool is_in_page_cache(const FileRange& range) {
  return posix::cached_prefix(range.file, range.position, range.length) == range.length;
}

bool owns_descriptor(const FileWorkers::Entry& entry) {
  return entry.pacer != nullptr && entry.job.kind == JobKind::kReadAhead;
}

// Closing the last descriptor of a deleted file frees its blocks, which is work for a file thread.
void close_own_descriptor(FileWorkers::Entry& entry) {
  if (owns_descriptor(entry) && entry.job.range.file >= 0) ::close(std::exchange(entry.job.range.file, -1));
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
  if (PosixFiles files; pacer != nullptr) pacer->load(files, range_of_read(job));
  do result = static_cast<int32_t>(perform(job));
  while (result == -EINTR && job.kind != JobKind::kTask);
  close_own_descriptor(*this);
}

FileWorkers::FileWorkers(std::shared_ptr<TaskThreads> threads, uint32_t max_reads, const int& wake_fd, ReadyList& ended)
    : threads_(std::move(threads)), max_reads_(max_reads), ended_(ended), client_{.wake_fd = wake_fd} {
  CHECK(max_reads > 0, "reads need a thread");
}

FileWorkers::~FileWorkers() {
  threads_->remove(client_);
  for (Entry& entry : entries_) close_own_descriptor(entry);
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
  entry.pacer = nullptr;
  return entry;
}

void FileWorkers::start(Entry& entry) {
  entry.lane = lane_id_of(entry.job);
  if (!is_read(entry.job) || capacity() == 0) return threads_->submit(client_, entry);
  // The sender of a pipe has found its range in the page cache.
  const auto pacer = entry.job.kind == JobKind::kFill ? pacers_.end() : pacers_.find(entry.lane.disk);
  entry.lane.paced = pacer != pacers_.end() && pacer->second->paces(range_of_read(entry.job).length);
  Disk& disk = disks_[{entry.lane.disk, entry.lane.paced}];
  if (entry.lane.paced && !begin_paced(entry, disk, *pacer->second)) return;
  entry.disk = &disk;
  ++unfinished_reads_;
  if (entry.job.done != nullptr) ++disk.awaited;
  (entry.job.done != nullptr ? disk.reads : disk.hints).push_back(entry);
  start_reads(disk);
}

// Returns false if the job has ended instead: a read of cached bytes, or a hint for which no descriptor is left.
bool FileWorkers::begin_paced(Entry& entry, Disk& disk, ReadPacer& pacer) {
  FileJob& job = entry.job;
  int64_t result = -EAGAIN;
  if (job.kind == JobKind::kReadAhead) {
    job.range.file = disk.paced_hints < max_reads_ ? ::fcntl(job.range.file, F_DUPFD_CLOEXEC, 0) : -1;
    if (job.range.file < 0) result = 0;
    if (job.range.file >= 0) ++disk.paced_hints;
  } else if (job.range.length == 0 && is_in_page_cache(range_of_read(job))) {
    result = PageCache::read(job.range.file, job.into, job.position);
  }
  if (result >= 0) finish(entry, static_cast<int32_t>(result));
  if (result < 0) entry.pacer = &pacer;
  return result < 0;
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
    if (owns_descriptor(entry)) --disk->paced_hints;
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
