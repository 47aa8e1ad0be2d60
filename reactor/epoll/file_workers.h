// FileWorkers runs the blocking file operations of one EpollIo on threads. A thread is started only when a job finds no
// idle one, and it blocks all signals. The reads of one disk may occupy only some of the threads, so that neither a
// sync nor a read of another disk waits behind them. If no thread can be started, jobs run on the owner's thread.
//
// Only the Io's thread calls this class. Each job belongs to a pending operation, except for read-ahead hints, which
// are dropped beyond kMostWaitingReads, and for one write-back at a time.
#pragma once

#include <pthread.h>
#include <sched.h>

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <vector>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/io.h"

namespace pelton {

struct FileJob {
  enum class Kind {
    kRead,
    kReadAhead,
    kFill,
    kLookUp,
    kWrite,
    kWriteBack,
    kSync,
    kSyncDirectory,
    kUnlink,
    kRemoveDirectory,
  };

  Kind kind = Kind::kRead;
  FileRange range;        // For kRead, this is the file and the range to prefetch first.
  uint64_t position = 0;  // kRead and kWrite start here.
  MutableBytes into;
  Pipe pipe;
  const char* path = nullptr;
  const WriteOp* write = nullptr;
  Completion* done = nullptr;  // It is null for kReadAhead and kWriteBack.
};

class FileWorkers {
 public:
  static constexpr size_t kMostWaitingReads = 1024;

  // A worker writes to the eventfd `wake_fd` when collect() has something to do.
  FileWorkers(uint32_t most_threads, uint32_t most_reads, const int& wake_fd);
  FileWorkers(const FileWorkers&) = delete;
  FileWorkers& operator=(const FileWorkers&) = delete;
  // Waits for the running jobs and drops the queued ones.
  ~FileWorkers();

  // Returns false if the job was a hint and has been dropped.
  bool submit(const FileJob& job);
  void collect(ReadyList& ended);
  StalledReads stalled_reads(uint32_t calls);
  // Returns whether another read might have to wait for a thread.
  bool reads_are_full() const { return unfinished_reads_ >= most_reads_; }

 private:
  struct Disk;
  struct Entry : ListHook<> {
    FileJob job;
    Disk* disk = nullptr;  // It is set only for reads that have not ended.
    int32_t result = 0;
  };

  struct Disk {
    IntrusiveList<Entry> reads;
    IntrusiveList<Entry> hints;
    size_t active = 0;  // It counts queued and running reads.
    size_t running = 0;
    size_t awaited = 0;       // It counts the active reads that are no hints.
    uint32_t idle_calls = 0;  // These calls of stalled_reads() have found such a read since the last one ended.
  };

  void start_thread();
  void work();
  Entry* take_next();
  void run(Entry& entry, std::unique_lock<std::mutex>& lock);

  const uint32_t most_threads_;
  const uint32_t most_reads_;
  const int& wake_fd_;
  cpu_set_t cores_{};  // These are the creator's cores. A worker must not inherit the single core of a pinned shard.

  // Only the owner's thread uses these.
  std::deque<Entry> entries_;
  IntrusiveList<Entry> unused_;
  std::vector<pthread_t> threads_;
  size_t unfinished_reads_ = 0;
  bool writes_back_ = false;

  // The mutex guards these.
  std::mutex mutex_;
  std::condition_variable has_work_;
  std::map<uint64_t, Disk> disks_;  // The key comes from disk_id.h.
  IntrusiveList<Entry> writes_;
  IntrusiveList<Entry> finished_;
  size_t active_writes_ = 0;  // It counts queued and running jobs.
  size_t running_reads_ = 0;
  size_t read_limit_;  // It applies to all disks together, and leaves a thread for syncs.
  bool stopping_ = false;
};

}  // namespace pelton
