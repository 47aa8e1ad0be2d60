// LogOpener opens the logs that startup has left unopened: first those that requests wait for, then all others.
//
// Worker threads load them in batches (storage/dir/log_load.h), and the shard only installs the results. Each log
// directory has its own queues and threads, so a disk that hangs delays no other. The background work uses this shard's
// share of num.recovery.threads.per.data.dir. Further threads are kept for logs that requests wait for, so that a
// request does not queue behind the recovery of other logs. A log that turns out to need a long recovery returns to a
// second pair of queues, which yields to the first and never takes the last thread.
//
// It belongs to one shard's PartitionSet. When the last log is open it holds no memory and runs no timer.
//
// An unopened log reports failed(), so code that does not wait can only respond with a retriable storage error.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "broker/replica/partition/partition.h"
#include "reactor/core/loop.h"

namespace pelton::storage {
class LogLoad;
}

namespace pelton::broker {

struct BrokerShard;

class LogOpener {
 public:
  using Resume = std::move_only_function<void()>;

  // `announce` is called after each load, before its waiters. A LogReloader takes over the logs that fail to load.
  LogOpener(BrokerShard& here, std::function<void(Partition&)> announce);
  LogOpener(const LogOpener&) = delete;
  LogOpener& operator=(const LogOpener&) = delete;
  // Waits for the loads in flight.
  ~LogOpener();

  // Startup calls add() for each partition with an unopened log, and then start().
  void add(Partition& partition);
  void start();

  // Returns whether any log of this shard may be unopened.
  [[nodiscard]] bool active() const { return active_; }
  // Returns whether the partition's log is unopened, or earlier callers of when_open() have not been resumed yet.
  [[nodiscard]] bool must_wait(Uuid topic_id, int32_t index) const { return active_ && has_entry(topic_id, index); }
  // Opens the log ahead of the background work. must_wait() or Log::unopened() must be true. Callers are resumed later,
  // in order of arrival, and must find the partition again: it is then open, offline, retired or deleted.
  void when_open(Uuid topic_id, int32_t index, Resume resume);

  // Returns whether a worker is using the files of this partition.
  [[nodiscard]] bool uses(const Partition& partition) const;
  // Forgets a retired partition and resumes its waiters. The partition must live until uses() returns false.
  void forget(const Partition& partition);

  // Returns how many logs must_wait().
  [[nodiscard]] size_t unopened() const { return entries_.size(); }
  // Returns how many unopened logs need recovery.
  [[nodiscard]] size_t unrecovered() const { return to_recover_; }
  [[nodiscard]] bool loading() const;
  // Starts no further load.
  void stop() { stopped_ = true; }
  // Ends the work after all partitions have been retired.
  void close();

 private:
  enum class Stage : uint8_t { kQueued, kLoading, kResuming };
  struct Entry {
    Partition* partition = nullptr;
    Stage stage = Stage::kQueued;
    bool needs_recovery = false;
    bool is_long = false;
    std::vector<Resume> waiters;
  };
  using Queue = std::deque<const Partition*>;  // It may name partitions that have no entry any more.
  struct Queues {
    Queue& queue_for(size_t waiters) { return waiters == 0 ? background : waiters == 1 ? requested : contended; }
    Queue& next_requested() { return contended.empty() ? requested : contended; }

    // One request, such as DescribeLogDirs, can ask for every log. A log that a second one needs goes before those.
    Queue contended;
    Queue requested;
    Queue background;
  };
  struct Disk {
    Queues& queues_of(const Entry& entry) { return entry.is_long ? long_loads : short_loads; }

    const storage::LogDir* directory = nullptr;
    Queues short_loads;
    Queues long_loads;
    size_t running = 0;
    size_t running_in_background = 0;
    size_t running_long = 0;
  };
  struct Batch;

  [[nodiscard]] bool has_entry(Uuid topic_id, int32_t index) const;
  void schedule();
  void dispatch();
  Disk& disk_of(Partition& partition);
  void start_batches(Disk& disk);
  void start_batch(Disk& disk, Queues& queues, bool in_background);
  void on_batch_done(Batch& batch);
  void install(Entry& entry, storage::LogLoad& load, uint64_t took_ns);
  void resume_waiters(Entry& entry);
  void report_progress();

  BrokerShard& here_;
  std::function<void(Partition&)> announce_;
  // Nothing is inserted after startup, so references to entries and disks stay valid.
  boost::unordered_flat_map<const Partition*, Entry> entries_;
  std::vector<Disk> disks_;
  std::vector<std::unique_ptr<Batch>> batches_;
  bool active_ = false;
  bool stopped_ = false;

  size_t total_ = 0;
  size_t to_recover_ = 0;
  size_t recovered_ = 0;
  size_t unchanged_ = 0;
  size_t failed_ = 0;
  uint64_t began_ns_ = 0;
  uint64_t reported_ns_ = 0;

  TurnEnd dispatch_ = TurnEnd::bind<&LogOpener::dispatch>(this, kPhaseSpare);
};

}  // namespace pelton::broker
