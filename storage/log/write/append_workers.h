// AppendWorkers decides when a disk is congested, and then writes the batches of a shard's logs on worker threads.
//
// The threads are those of Io::run_task, so blocked writes never occupy a thread that a sync needs. Each log
// directory has its own queues and workers, for large and for small writes, so that a producer waits neither behind
// another disk nor behind bulk data. A log has at most one write in flight, and its later batches collect for the next.
//
// A disk counts as congested for 1 s after each of four signals. Two concern the kernel's memory, so they apply to all
// disks: /proc/vmstat shows 32 MiB under writeback or dirty pages within 1/16 of the background threshold, or the
// cgroup's memory.stat shows dirty pages of 1/8 of its memory limit, after which writers soon wait for reclaim. The
// third is the roll of a segment of 32 MiB or more of a page-cache topic that is synced at once. The fourth is a
// write that takes more than 10 ms plus its copying time, because the kernel's pauses start short and grow.
//
// One shard owns the object, which outlives the logs.
#pragma once

#include <sys/uio.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/file/disk_health.h"
#include "storage/file/file_slice.h"
#include "storage/log/core/pending_appends.h"

namespace pelton::storage {

struct DirectorySync;

struct WriteOutcome {
  Status wrote;
  Status cut;  // After a failed write, this is the result of truncating the file to its earlier size.
  uint32_t calls = 0;
};

// Appends the pieces to a file whose size is `position`, and removes them again after an error. It blocks. Unless
// `call_bytes` is 0, a system call writes at most that much.
WriteOutcome write_batches(FileSystem& files, FileFd file, uint64_t position, std::span<const iovec> pieces,
                           uint64_t call_bytes = 0);

struct DeferredWrite {
  // Does nothing if the write has been performed or cancelled, and waits if another thread is performing it.
  void perform(FileSystem& files);
  // Prevents the write unless it has started.
  void cancel() { claimed.store(true); }

  Log::Parts* log = nullptr;  // It is null once the log has taken the outcome or has abandoned the write.
  std::function<void()> released;
  PendingWrite batches;
  std::vector<std::vector<uint8_t>> copies;  // These hold the internal pieces of `batches`.
  SegmentPin pin;
  FileFd file = -1;
  uint64_t position = 0;
  uint64_t call_bytes = 0;

  std::atomic<bool> claimed = false;
  std::mutex mutex;  // It is held while `outcome` is produced.
  WriteOutcome outcome{.wrote = sys_error(ECANCELED)};
};

class AppendWorkers {
 public:
  explicit AppendWorkers(Loop& loop) : loop_(loop) {}
  // Waits for the writes in flight.
  ~AppendWorkers();
  AppendWorkers(const AppendWorkers&) = delete;
  AppendWorkers& operator=(const AppendWorkers&) = delete;

  // Returns whether a write of this size, which follows now, has to leave the shard.
  bool must_defer(const DirectorySync& disk, uint64_t bytes);
  // Reports how long a write on the shard took.
  void note_direct_write(DirectorySync& disk, uint64_t bytes, uint64_t took_ns);
  // These treat one disk, or all disks, as congested for the next second.
  void expect_congestion(DirectorySync& disk);
  void expect_congestion();
  bool congested(const DirectorySync& disk) const;
  // Returns whether expect_congestion() has been called for any disk within the last second.
  bool congested() const { return loop_.now_ns() < any_congested_until_ns_; }

  // Queues the log for a worker, which takes the oldest batches that the log has then.
  void add(PendingAppends& pending);
  // Hands waiting logs to the free workers.
  void start();
  // Completes the log's write in flight on the calling thread. It blocks, so it is meant for startup and shutdown.
  void finish(PendingAppends& pending);
  bool busy() const;

 private:
  struct Worker {
    int32_t work(FileSystem& files);
    void on_done(int32_t result);

    AppendWorkers* parent = nullptr;
    std::vector<std::unique_ptr<DeferredWrite>> writes;  // It is empty while the worker is free.
    uint64_t bytes = 0;
    DirectorySync* disk = nullptr;
    DiskWatch::Operation operation;
    FileTask task = FileTask::bind<&Worker::work, &Worker::on_done>(this);
  };
  struct Lane {
    DirectorySync* disk = nullptr;
    bool large = false;
    IntrusiveList<PendingAppends> waiting;
    std::array<Worker, 2> workers;
  };

  void fill(Worker& worker, Lane& lane);
  static void deliver(DeferredWrite& write);

  Loop& loop_;
  std::list<Lane> lanes_;
  uint64_t all_congested_until_ns_ = 0;
  uint64_t any_congested_until_ns_ = 0;
  uint64_t sampled_ns_ = 0;
  uint64_t bytes_to_next_sample_ = 0;
  bool stopping_ = false;
};

}  // namespace pelton::storage
