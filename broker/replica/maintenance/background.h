// Background: one shard's slow clock: retention of its partitions, in steps, and on the catalog's shard the
// checkpoint files, for which every shard notes its entries in batches. If an entry has changed, the thread of its disk
// writes the files, because ext4 writes a file out when it is renamed over another, behind all other writeback.
// Neither task waits for one log directory before it serves the others.
//
// Owner shard: one each; the catalog's shard also leads the checkpoint rounds. One round at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/disk_threads.h"
#include "broker/replica/maintenance/producer_eviction.h"
#include "broker/replica/maintenance/producer_expiry.h"
#include "broker/replica/maintenance/retention_changes.h"
#include "broker/replica/partition/partition_walk.h"
#include "reactor/core/shard.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/workers/helper_threads.h"
#include "storage/dir/log_dir.h"
#include "storage/dir/log_starts.h"
#include "storage/log/read/disk_lookups.h"

namespace pelton::broker {

class Background {
 public:
  // Adds the metadata log to a round of checkpoints if this process has one. Returns the newest committed catalog.
  using MetadataCheckpoint = std::function<std::shared_ptr<const CatalogSnapshot>()>;

  // `all`: one for each shard, by id; complete before start().
  Background(BrokerShard& here, storage::LogStarts& log_starts, const MetadataCheckpoint& checkpoint_metadata,
             std::vector<Background*>& all, const DiskThreads& disk_threads);
  void start();
  // Applies retention to the partitions where it is overdue (Partition::retention_overdue), before the next check.
  void run_overdue_retention();

 private:
  using Key = std::pair<Uuid, int32_t>;
  struct Disk {
    Disk(Background& its_owner, storage::LogDir& its_directory) : owner(its_owner), directory(its_directory) {}
    void save(HelperContext&);
    void on_saved(Shard&);

    Background& owner;
    storage::LogDir& directory;
    Key reading_for;        // The retention check of this partition has started the latest read.
    std::set<Key> blocked;  // The checks of these partitions have met a read in flight.
    std::optional<storage::TopicPartition> next_to_drop;  // The search for stale checkpoint entries continues here.
    bool saving = false;
    Status saved;
    HelperJob job = HelperJob::bind<&Disk::save, &Disk::on_saved>(this);
  };

  Disk* disk_of(const storage::LogHome* home);
  bool prefetch_retention(Partition& partition, int64_t now_ms);
  bool can_unblock(const Disk& disk) const { return !disk.blocked.empty() && !lookups_.reading(&disk.directory); }
  void on_retention();
  void begin_retention();
  void continue_retention_later(Uuid topic_id, int32_t index);
  void continue_retention();
  void queue_checks(WorkStep& step);
  void retain(Key key, int64_t now_ms);
  void retain_some();
  void start_retention_timer(int64_t delay_ms);
  void on_checkpoint();
  bool joins_round();
  bool collect();  // Copies the next batch of this shard's entries, and returns whether it has finished.
  void end_round();
  void drop_stale_entries();
  void write();
  void start_checkpoint_timer(int64_t delay_ms);

  BrokerShard& here_;
  storage::LogStarts& log_starts_;
  MetadataCheckpoint checkpoint_metadata_;
  std::vector<Background*>& all_;
  const DiskThreads& disk_threads_;
  std::deque<Disk> disks_;
  Timer retention_;
  bool retaining_ = false;
  DeferredWork retain_some_ = DeferredWork::bind<&Background::retain_some>(this);
  PartitionWalk retention_walk_;
  std::vector<std::pair<Uuid, int32_t>> to_retain_;  // The partitions to check next, from back to front.
  std::set<std::pair<Uuid, int32_t>> unfinished_;    // These partitions are checked again after a short pause.
  bool unfinished_due_ = false;
  Timer continue_retention_ = Timer::bind<&Background::continue_retention>(this);
  RetentionChanges changes_{here_.shard.loop(), [this](Key key) {
                              to_retain_.push_back(key);
                              begin_retention();
                            }};
  storage::DiskLookups lookups_;
  Timer checkpoint_;
  PartitionWalk checkpoint_walk_;
  DeferredWork drop_more_ = DeferredWork::bind<&Background::drop_stale_entries>(this);
  bool in_round_ = false;  // The catalog's shard reads it at the end of a round.
  bool interrupted_ = false;  // The shard has begun to stop, so its entries may be incomplete.
  bool wrote_before_ = false;
  uint64_t writes_seen_ = 0;
  uint64_t may_skip_until_ns_ = 0;
  size_t pending_ = 0;  // of the round, on the catalog's shard
  ProducerExpiry producer_expiry_;
  ProducerEviction producer_eviction_{here_};
};

}  // namespace pelton::broker
