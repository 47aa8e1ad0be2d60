// TieredPartition connects one replica, or one partition of a deleted topic, with its remote segments.
//
// On every replica it tells the log which records are safe in the store. On the leader it also raises the log start,
// and runs the uploads and deletions. It looks the partition up for each call, and must live until it is idle().
//
// A follower that is too far behind restarts its log at the end of a remote segment. If that segment ends in another
// history, the leader makes the follower truncate, and the two steps repeat without end. A leader therefore uploads its
// own records again if only such a segment holds them. For the same reason, a replica keeps its local segments until
// its own log is durable up to the end of their copy.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <tuple>

#include "broker/replica/tiering/copy_confirmer.h"
#include "broker/replica/tiering/hole_repair.h"
#include "broker/replica/tiering/partition_cleaner.h"
#include "broker/replica/tiering/partition_copier.h"
#include "broker/replica/tiering/prefix_supplier.h"
#include "broker/replica/tiering/remote_chain.h"
#include "broker/replica/tiering/tiering_status.h"
#include "storage/file/disk_scheduler.h"

namespace pelton::broker {

class TieredPartition {
 public:
  TieredPartition(TieringContext& context, storage::RemotePartition id);

  // Has all segments of the partition deleted, until the end of this round.
  void mark_topic_deleted() { deleted_in_round_ = target_.context.round; }
  // Takes account of ended jobs, and of changes to the replica and its segments.
  void update();
  // Returns whether it has started an upload.
  bool start_copy();
  // Starts a deletion, a confirmation or a repair, which share their job slots. Returns whether more may be due.
  bool start_upkeep();

  // Adds the upload lag and the last error.
  void describe(TieringStatus& status) const;
  // Returns whether nothing is in flight or left to do.
  [[nodiscard]] bool idle() const;

 private:
  // A term ends with the leader epoch, the log, its history, or the topic's choice of tiering.
  using TermId = std::tuple<int32_t, uint32_t, uint32_t, bool>;
  struct Term {
    TermId id;
    RemoteChain chain;
    int64_t durable_start = 0;
    uint64_t lag_bytes = 0;
    uint64_t lag_segments = 0;
    std::unique_ptr<storage::DiskBacklog> backlog{};
    std::optional<storage::OffsetRange> hole{};  // This round has found it, and has not tried to repair it.
  };

  static TermId term_of(Partition& partition);
  [[nodiscard]] bool topic_deleted() const { return deleted_in_round_ == target_.context.round; }
  [[nodiscard]] Partition* usable_replica() const;
  // Returns null unless this broker leads in the term that update() has seen.
  [[nodiscard]] Partition* led_replica() const;
  [[nodiscard]] bool leads(const Partition* partition) const;
  [[nodiscard]] std::optional<DeletionRules> deletion_rules() const;
  [[nodiscard]] bool can_check_store() const;
  [[nodiscard]] bool may_change_store() const;
  void follow_deletions(Partition& partition);
  void apply_retention(Partition& partition);
  void raise_log_start(Partition& partition, int64_t offset, const char* reason);
  void sync_log_start(Partition& partition);
  void measure_lag(Partition& partition);

  TieringTarget target_;
  PartitionCopier copier_{target_};
  PartitionCleaner cleaner_{target_};
  CopyConfirmer confirmer_{target_};
  HoleRepair hole_repair_{target_};
  PrefixSupplier supplier_{target_};
  std::optional<Term> term_;
  int64_t remote_end_ = -1;
  uint64_t round_ = 0;
  std::optional<uint64_t> deleted_in_round_;
  bool retention_due_ = false;
  bool syncing_ = false;
};

// Returns whether the topic has enabled tiering, or the partition still has remote data.
bool is_tiered(Partition& partition, const storage::RemoteSegments& segments);

}  // namespace pelton::broker
