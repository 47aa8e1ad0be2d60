// DiskSpace keeps the reserve of every log directory (storage/dir/disk_reserve.h) and lends it to the operations that
// free space on a full disk.
//
// A reserve is released only for the duration of such an operation, so that other processes have little time to take
// the space. From before the release until the reserve is complete again, the directory is short of space
// (LogDir::short_of_space) and refuses appends, new partitions and compaction. Each operation gets half of what the
// reserve holds, so a mishap does not use it up, and retention always leaves a part for the operator's requests.
//
// It belongs to kCatalogShard, except for report_full(). It runs one step at a time: either a job on the thread of each
// disk, or a message that visits every shard. It outlives the disk threads and the shards' loops.
//
// With several directories, it waits for jobs and borrowers only up to disk_wait_limit_ns(). A disk whose job is
// overdue is left out of the steps until that job has ended.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/disk_threads.h"
#include "reactor/core/shard.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/workers/helper_threads.h"
#include "storage/dir/log_dir.h"

namespace pelton::broker {

class DiskSpace {
 public:
  // Makes room for the startup on disks that are full, and waits for the disk to do so. `run_retention` is called on
  // each shard when overdue retention should not wait for the next check.
  DiskSpace(BrokerShard& here, const DiskThreads& threads, std::function<void(ShardId)> run_retention);
  // Starts to fill the reserves. Call it when the logs are loaded.
  void start();

  // Calls `ready`, possibly before it returns, when the reserves of all full disks are released. The caller must call
  // return_reserve() when its writes have ended. The callers are requests in flight, which bounds the queue.
  void borrow_reserve(std::function<void()> ready);
  // Calls `returned`, possibly before it returns, when the reserves have taken back the space that is left.
  void return_reserve(std::function<void()> returned);

  // In a cluster, metadata changes borrow no reserve. This lets a lower retention limit act at once on a full disk.
  void note_metadata_change() { retention_due_ = retention_due_ || urgent_; }

  void report_full(BrokerShard& here, const storage::LogDir& directory, bool blocks_retention);

 private:
  enum class Step : uint8_t {
    kIdle,
    kProbe,       // The disk threads find the full disks and mark them as short of space.
    kBarrier,     // Every shard writes the appends that it accepted before that mark.
    kRelease,     // The disk threads remove reserve files.
    kRefillHalf,  // Directories may share a file system, so each gets half of its reserve before any gets more.
    kRefill,      // The disk threads restore the reserves, and clear the mark where they succeed.
    kReclaim,     // Every shard removes deleted files early, and runs retention if that is wanted.
  };
  struct Disk {
    Disk(DiskSpace& its_owner, storage::LogDir& its_directory) : owner(its_owner), directory(&its_directory) {}
    void work(HelperContext& context);
    void on_worked(Shard& shard);

    DiskSpace& owner;
    storage::LogDir* directory;
    std::atomic<bool> reported{false};
    uint64_t urgent_until_ns = 0;  // Until this time, deleted files do not wait for file.delete.delay.ms.
    bool warned = false;
    Step step = Step::kIdle;   // It is the step of the job in flight.
    int min_kept = 0;          // A release leaves at least this many files.
    bool awaited = false;      // The current step waits for the job.
    bool needs_probe = false;  // The job has met an error other than a lack of space.
    HelperJob job = HelperJob::bind<&Disk::work, &Disk::on_worked>(this);
  };

  void advance();
  void run_jobs(Step step);
  void end_jobs();
  void limit_wait();
  void on_overdue();
  void lend();
  void notify_returning();
  void start_tour(Step step);
  void visit(Shard& shard);
  void on_reported(Shard& shard);
  void on_refill_due();
  void note_shortages();
  void schedule_refill(uint64_t delay_ns);
  bool any_short() const;

  BrokerShard& here_;
  const DiskThreads& threads_;
  std::function<void(ShardId)> run_retention_;
  std::deque<Disk> disks_;
  std::vector<std::function<void()>> waiting_;
  std::vector<std::function<void()>> returning_;
  size_t borrowers_ = 0;
  Step step_ = Step::kIdle;
  bool for_retention_ = false;  // The probe or release in progress is for retention, and not for borrowers.
  uint64_t urgent_delay_ns_ = 0;
  bool refill_due_ = false;
  bool retention_due_ = false;
  bool urgent_ = false;  // The refill timer runs with its short interval.

  // The shards read these members during a tour, so they change only between tours.
  size_t visits_ = 0;
  bool tour_runs_retention_ = false;
  // A part of the reserve has been released for retention and for removals since the last refill.
  bool retention_has_room_ = false;
  std::vector<const storage::LogDir*> tour_directories_;

  std::atomic<bool> report_in_flight_{false};
  std::atomic<bool> retention_blocked_{false};
  Message report_ = Message::bind<&DiskSpace::on_reported>(this);
  Message tour_ = Message::bind<&DiskSpace::visit>(this);
  Timer overdue_ = Timer::bind<&DiskSpace::on_overdue>(this);
  Timer refill_timer_ = Timer::bind<&DiskSpace::on_refill_due>(this);
};

}  // namespace pelton::broker
