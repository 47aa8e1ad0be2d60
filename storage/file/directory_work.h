// DirectoryWork runs blocking file system calls, such as renames, on the threads behind Io::run_task.
//
// Jobs are queued by directory. The jobs of one directory run one at a time and in order, so the rename of a deleted
// partition cannot overtake a change inside it. The directories with the same parent form a lane, which serves a few of
// them in parallel. A disk that hangs therefore delays no other log directory, and leaves task threads to other users.
// A job may also be queued under a name without a slash, which is a lane of its own.
//
// A lane starts the jobs that a client waits for first, in the order in which they came to be awaited. The others keep
// their own order, and get a small share of the starts, so that they cannot starve.
//
// One shard owns the object. Each caller bounds its own jobs, usually to one per log.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>

#include "reactor/core/file_system.h"
#include "reactor/core/io.h"
#include "storage/file/disk_health.h"

namespace pelton::storage {

class DirectoryWork {
 public:
  // It runs and is destroyed on a worker thread. It must not touch anything that the shard uses meanwhile.
  using Work = std::move_only_function<Status(FileSystem& files)>;
  // It runs on the shard with the result of the work, and never inside run().
  using Done = std::move_only_function<void(Status outcome)>;

  explicit DirectoryWork(Io& io) : io_(io) {}
  // Drops the jobs that have not started, and waits for the others. No `done` is called.
  ~DirectoryWork();
  DirectoryWork(const DirectoryWork&) = delete;
  DirectoryWork& operator=(const DirectoryWork&) = delete;

  // `done` may be empty. `owner` only identifies the job for detach() and cancel(). A job without `work` only waits for
  // the earlier ones, and then needs no thread.
  void run(const std::string& directory, const void* owner, Work work, Done done, DiskQueue kind = DiskQueue::kJobs);
  // Tracks the running jobs of the log directory's lane.
  void watch(const std::string& log_directory, std::shared_ptr<DiskWatch> watch) {
    lanes_[log_directory].watch = std::move(watch);
  }
  // Drops the `done` callbacks of an owner that is being destroyed. Its work still runs.
  void detach(const std::string& directory, const void* owner);
  // Drops the jobs of an owner whose members they use. It blocks while one of them is running.
  void cancel(const std::string& directory, const void* owner);
  void cancel(const void* owner);
  // Marks the jobs that are now in this queue as awaited by a client. A job that is marked already keeps its place.
  void prioritize(const std::string& directory);
  bool busy(const std::string& directory) const { return queues_.contains(directory); }
  // Returns whether a job of this owner, even a detached one, has not ended. It visits every job.
  bool has_jobs(const void* owner) const;
  bool idle() const { return queues_.empty(); }

  // These complete the jobs on the calling thread, including their `done`. They block, so they are meant for shutdown
  // and repairs.
  void finish(const std::string& directory);
  void finish_all();

 private:
  static constexpr size_t kMaxParallelJobs = 4;
  static constexpr size_t kMaxAwaitedInARow = 8;

  struct Job;
  struct Lane;
  struct Runner {
    int32_t work(FileSystem& files);
    void on_done(int32_t result);

    DirectoryWork* parent = nullptr;
    Lane* lane = nullptr;
    std::shared_ptr<Job> job;  // It is null while the runner is free.
    DiskWatch::Operation operation;
    FileTask task = FileTask::bind<&Runner::work, &Runner::on_done>(this);
  };

  struct Lane {
    void add(const std::shared_ptr<Job>& job);
    // Returns the job to start next, or null.
    std::shared_ptr<Job> take_next();

    // These hold the first jobs of their queues. A job that has started or changed its list meanwhile is skipped.
    std::list<std::shared_ptr<Job>> awaited;
    std::list<std::shared_ptr<Job>> others;
    size_t awaited_in_a_row = 0;
    uint64_t starts = 0;
    std::shared_ptr<DiskWatch> watch;
    std::array<Runner, kMaxParallelJobs> runners;
  };

  Lane& lane_of(const std::string& directory);
  void start_jobs(Lane& lane);
  void complete(std::shared_ptr<Job> job);

  Io& io_;
  std::unordered_map<std::string, std::list<std::shared_ptr<Job>>> queues_;  // No queue is empty.
  std::map<std::string, Lane> lanes_;  // A lane is never removed. There are a few for each log directory.
};

}  // namespace pelton::storage
