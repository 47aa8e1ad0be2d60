// CompactionScheduler decides which compaction rounds of the process may run, and holds what they share: the threads,
// the memory of the key maps and the I/O throttle. docs/design/storage.md explains the rules.
//
// The server owns it, and destroys it before the rounds in which its threads work. Any shard may call it. The threads
// have a low priority, so they never take the mutex that the shards use.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "reactor/workers/helper_threads.h"
#include "storage/file/disk_health.h"

namespace pelton::broker {

struct CompactionLimits {
  size_t threads = 1;
  size_t key_bytes = 0;  // All rounds share this memory.
};

CompactionLimits compaction_limits(const BrokerConfig& config, size_t shards);

// One byte rate for all rounds. It counts bytes rather than time, so a new rate also applies to rounds that are paused.
class CompactionThrottle {
 public:
  // Counts the bytes of a step that began at `began_ns`, and returns the position for delay_ns().
  double charge(uint64_t bytes, uint64_t began_ns, double bytes_per_second);
  // Returns the time until the rate has covered `position`, but at most 1 s.
  uint64_t delay_ns(double position, uint64_t now_ns, double bytes_per_second);

 private:
  void advance(uint64_t now_ns, double bytes_per_second);

  std::mutex mutex_;
  double charged_ = 0;
  double covered_ = 0;
  uint64_t advanced_ns_ = 0;
};

class CompactionScheduler {
  struct Worker {
    bool in_use = false;
    std::unique_ptr<HelperThreads> thread;
  };
  struct Entry {
    size_t disk = 0;
    uint64_t copy_bytes = 0;
    size_t key_bytes = 0;
    size_t used_key_bytes = 0;
    Worker* worker = nullptr;  // It is null until the permit is granted.
  };

 public:
  // One round's place in the queue, and later its right to run. It is valid until release().
  using Permit = std::list<Entry>::iterator;

  // The disks outlive it. The health of one that is offline is null.
  CompactionScheduler(std::span<const storage::DiskHealth* const> disks, size_t shards, bool has_threads);

  // Queues a round whose temporary files need up to `copy_bytes` on the disk with this index.
  Permit request(size_t disk, uint64_t copy_bytes);
  // Grants the queued permits that fit, and returns whether `permit` is granted.
  bool poll(Permit permit, const CompactionLimits& limits, uint64_t now_ns);
  // The permit may still be queued. Its thread must not have a job.
  void release(Permit permit);
  // Releases unused key memory above the round's share, which a change of the limits may lower. Call it between steps.
  void trim_keys(Permit permit, const CompactionLimits& limits);
  // Runs the job on the thread of a granted permit. Returns false if that thread cannot be started.
  bool submit(Permit permit, Shard& origin, HelperJob& job, const HelperTurn& turn) const;
  // Removes the threads that no permit holds. Destroying them waits for their end, which a shard must not do.
  std::vector<std::unique_ptr<HelperThreads>> take_idle_threads();
  CompactionThrottle& throttle() { return throttle_; }

  // The round's thread calls these two. The first one raises the round's key memory to `bytes` if that much is free.
  bool reserve_keys(Permit permit, size_t bytes);
  void set_usable_space(Permit permit, uint64_t bytes) { disks_[permit->disk].usable_bytes = bytes; }

 private:
  struct Disk {
    const storage::DiskHealth* health = nullptr;
    size_t rounds = 0;
    bool stalled = false;
    bool deferred = false;                  // An earlier permit in the queue waits for space on this disk.
    std::atomic<uint64_t> usable_bytes{0};  // It is 0 until a running round has measured it.
  };

  void grant_waiting(const CompactionLimits& limits, uint64_t now_ns);
  void grant(Permit permit, size_t key_bytes);
  bool take_key_bytes(size_t bytes);

  const size_t shards_;
  const bool has_threads_;
  CompactionThrottle throttle_;
  std::atomic<size_t> key_bytes_{0};
  std::atomic<size_t> max_key_bytes_{0};
  std::mutex mutex_;
  std::vector<Disk> disks_;
  std::list<Entry> waiting_;  // It has at most one entry for each shard and disk.
  std::list<Entry> running_;
  uint64_t copy_bytes_ = 0;     // It is the sum over all disks, because they may share a file system.
  std::deque<Worker> workers_;  // It is destroyed first, because the threads use the other members.
};

}  // namespace pelton::broker
