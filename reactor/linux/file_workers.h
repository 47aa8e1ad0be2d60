// FileWorkers hands the blocking file operations of one Io to the file threads, and collects their results. Only a few
// reads of each disk are in the pool at a time, so that the readers of one shard do not delay those of the others.
//
// Only the Io's thread calls this class. Each job belongs to a pending operation, except for read-ahead hints, which
// are dropped beyond kMostWaitingReads.
//
// A shard has at most 8 reads of one disk in the pool, and cached reads bypass that limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/io.h"
#include "reactor/linux/task_threads.h"

namespace pelton {

struct FileJob {
  enum class Kind {
    kRead,
    kReadAhead,
    kFill,
    kLookUp,
    kWrite,
    kSync,
    kSyncDirectory,
    kUnlink,
    kRemoveDirectory,
    kTask,
  };

  Kind kind = Kind::kRead;
  FileRange range;        // For kRead, this is the file and the range to prefetch first.
  uint64_t position = 0;  // kRead and kWrite start here.
  MutableBytes into;
  Pipe pipe;
  const char* path = nullptr;
  const WriteOp* write = nullptr;
  const FileTask* task = nullptr;
  FileSystem* files = nullptr;  // The task uses it.
  Completion* done = nullptr;   // It is null for kReadAhead.
};

class FileWorkers {
  struct Disk;

 public:
  static constexpr size_t kMostWaitingReads = 1024;
  // This is the capacity of a pool that serves only one Io.
  static constexpr uint32_t kDefaultThreads = 96;

  struct Entry final : TaskThreads::Job {
    void run() override;

    FileJob job;
    Disk* disk = nullptr;  // It is set only for reads that have not ended.
    // It is set if the read takes turns. A hint then has a descriptor of its own, because it waits for its pages.
    ReadPacer* pacer = nullptr;
    int32_t result = 0;
  };

  // A worker writes to the eventfd `wake_fd` when collect() has something to do. Completions are added to `ended`.
  FileWorkers(std::shared_ptr<TaskThreads> threads, uint32_t max_reads, const int& wake_fd, ReadyList& ended);
  FileWorkers(const FileWorkers&) = delete;
  FileWorkers& operator=(const FileWorkers&) = delete;
  // Waits for the running jobs and drops the queued ones.
  ~FileWorkers();

  // Returns false if the job was a hint and has been dropped.
  bool submit(const FileJob& job);
  void collect();
  StalledReads stalled_reads(uint32_t calls);
  void pace_reads(uint64_t device, const std::shared_ptr<ReadPacer>& pacer) { pacers_[device] = pacer; }
  [[nodiscard]] size_t capacity() const { return threads_->capacity(); }

  // A caller that first attempts a job by itself calls prepare(), and later either start() or finish().
  Entry& prepare(const FileJob& job);
  void start(Entry& entry);
  void finish(Entry& entry, int32_t result);

 private:
  struct Disk {
    IntrusiveList<TaskThreads::Job> reads;
    IntrusiveList<TaskThreads::Job> hints;
    size_t in_pool = 0;
    size_t paced_hints = 0;
    size_t awaited = 0;       // It counts the unfinished reads that are no hints.
    uint32_t idle_calls = 0;  // These calls of stalled_reads() have found such a read since the last one ended.
  };

  bool begin_paced(Entry& entry, Disk& disk, ReadPacer& pacer);
  void start_reads(Disk& disk);

  const std::shared_ptr<TaskThreads> threads_;
  const uint32_t max_reads_;
  ReadyList& ended_;
  TaskThreads::Client client_;
  std::deque<Entry> entries_;
  IntrusiveList<TaskThreads::Job> unused_;
  // The ids come from disk_id.h. The paced reads of a disk have a queue of their own, so no other read waits for them.
  std::map<uint64_t, std::shared_ptr<ReadPacer>> pacers_;
  std::map<std::pair<uint64_t, bool>, Disk> disks_;
  size_t unfinished_reads_ = 0;
};

}  // namespace pelton
