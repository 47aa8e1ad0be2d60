// TieringShard runs the uploads and remote deletions of one shard (docs/design/tiered-storage.md).
//
// A round visits every tiered partition once per remote.log.manager.task.interval.ms. In between, a partition is
// visited when its segments change or one of its jobs ends. Partitions get the free job slots in turn. The object
// calls the catalog's shard, so it must live until all event loops have stopped.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "broker/core/shard/metadata_listener.h"
#include "broker/replica/partition/partition_walk.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/tiering/tiering_status.h"

namespace pelton::storage {
class LogStarts;
}

namespace pelton::broker {

class JobSlots;
class TieredPartition;
struct RemoteTier;
struct TieringContext;

class TieringShard final : private MetadataListener, private RemoteMetadataListener {
 public:
  // `catalog_lease` runs on the catalog's shard. It returns the loop's time until which the catalog counts as fresh.
  TieringShard(BrokerShard& here, RemoteTier& tier, storage::LogStarts& log_starts,
               std::function<uint64_t()> catalog_lease);
  ~TieringShard();

  void start();
  // Jobs in flight are not awaited. The next leader finds them in the metadata topic.
  void stop();

  // Returns nothing if the partition is not tiered, or its segments are not known yet.
  [[nodiscard]] std::optional<TieringStatus> status(Partition& partition) const;
  // Returns whether the partition is tiered and waits for the replay of its remote segments.
  [[nodiscard]] bool is_loading(const Partition& partition) const;

 private:
  // This queue holds each partition at most once.
  class Queue {
   public:
    void push(ReplicaKey key);
    ReplicaKey pop();
    [[nodiscard]] bool empty() const { return order_.empty(); }

   private:
    std::deque<ReplicaKey> order_;
    std::set<ReplicaKey> members_;
  };

  void on_catalog_applied(BrokerShard& here) override;
  void on_remote_segments_changed(ReplicaKey key) override;
  void request_lease();
  void begin_round(uint64_t lease_ns);
  void mark_deleted_topics();
  void queue_round(WorkStep& step);
  void walk(WorkStep& step);
  void sample(Partition& partition);
  void track(Partition& partition);
  TieredPartition& track(const storage::RemotePartition& id);
  [[nodiscard]] TieredPartition* find(ReplicaKey key) const;
  void wake(ReplicaKey key);
  void run_within(uint64_t delay_ns);
  void run();
  void update(ReplicaKey key);
  bool may_copy();
  bool may_delete();
  bool copy_quota_allows();
  bool reserve_slot(JobSlots& slots, int32_t limit, bool wanted);

  BrokerShard& here_;
  std::unique_ptr<TieringContext> context_;
  std::function<uint64_t()> catalog_lease_;
  std::shared_ptr<const CatalogSnapshot> catalog_;
  std::map<ReplicaKey, std::unique_ptr<TieredPartition>> partitions_;
  std::optional<ReplicaKey> next_in_round_;  // The round has not queued the partitions from this key on yet.
  PartitionWalk walk_;
  std::multimap<int64_t, std::string> sampled_;  // These are the walk's most recent uploads, by their time.
  bool walk_found_loading_ = false;
  uint64_t created_ns_;
  // After a loss of metadata, only the topics in `seen_deleted_` are known to have been deleted.
  std::string keep_objects_path_;
  std::set<Uuid> seen_deleted_;
  std::set<Uuid> kept_topics_;
  Queue to_update_;
  Queue to_copy_;
  Queue to_delete_;
  Timer round_ = Timer::bind<&TieringShard::request_lease>(this);
  Timer run_ = Timer::bind<&TieringShard::run>(this);
  DeferredWork rest_ = DeferredWork::bind<&TieringShard::run>(this);
};

}  // namespace pelton::broker
