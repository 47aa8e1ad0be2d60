// CheckpointPace decides when a journal checkpoint starts its next sync (docs/design/disk-scheduler.md).
//
// The JournalCheckpoint of one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "storage/file/disk_scheduler.h"

namespace pelton::storage {

class CheckpointPace {
 public:
  struct Checkpoint {
    size_t logs = 0;
    size_t logs_on_disk = 0;   // This includes those of other shards.
    uint64_t bytes = 0;        // The logs have this much that is not synced.
    uint64_t interval_ns = 0;  // The previous checkpoint began this long ago.
    bool spreads = false;      // Nothing waits for it, so it may use a part of the next interval.
  };

  explicit CheckpointPace(std::shared_ptr<DiskScheduler> disk) : backlog_(std::move(disk), DiskWork::kCheckpoint) {}

  [[nodiscard]] DiskScheduler& disk() const { return backlog_.disk(); }
  // With `writes_tails`, each of the following syncs stands for the write of a tail.
  void begin(const Checkpoint& checkpoint, bool writes_tails, uint64_t now_ns);
  [[nodiscard]] bool is_paced(uint64_t now_ns) const;
  [[nodiscard]] size_t started() const { return started_; }
  // `logs` are left to sync. Returns whether their syncs have to wait for next_sync_ns().
  bool update(size_t logs, double urgency, uint64_t now_ns);
  // Returns when the next sync may start. Call it again at that time. One `overlaps` another only if the
  // checkpoint would otherwise miss its deadline.
  uint64_t next_sync_ns(uint64_t now_ns, bool overlaps);
  // Returns how many syncs may be in flight.
  [[nodiscard]] size_t max_syncs() const;
  // A sync that is not `measured` may be part of a large group.
  void on_sync_started(uint64_t now_ns, bool measured);
  void on_sync_ended(uint64_t now_ns);
  // Returns whether separate syncs of the remaining logs would outlast the next interval. That is not known until the
  // first one has ended.
  [[nodiscard]] bool would_be_late() const;

 private:
  [[nodiscard]] uint64_t slot_ns() const;
  [[nodiscard]] uint64_t latest_start_ns() const;

  DiskBacklog backlog_;
  double urgency_ = 0;  // At 1, the syncs are not spread.
  uint64_t mean_sync_ns_ = 0;
  Checkpoint checkpoint_;
  uint64_t tail_slot_ns_ = 0;
  size_t remaining_ = 0;
  size_t group_ = 1;  // This many syncs start together.
  size_t started_ = 0;
  uint64_t deadline_ns_ = 0;
  uint64_t last_start_ns_ = 0;
  uint64_t next_sync_ns_ = 0;
  bool has_slot_ = false;
  bool has_measured_ = false;
  std::optional<uint64_t> sync_began_ns_;
};

}  // namespace pelton::storage
