// FollowerShard: the partitions that one shard follows, and their fetchers (docs/design/follower.md).
//
// It assigns each local replica to the fetcher of its leader whenever the catalog or the replica's log changes.
#pragma once

#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/change_walk.h"
#include "broker/core/shard/cluster_service.h"
#include "broker/replica/follower/fetch_memory.h"
#include "broker/replica/isr/replication_throttle.h"
#include "broker/replica/partition/replica_listener.h"
#include "broker/replica/rules/follower_rules.h"
#include "reactor/base/uuid.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class PeerShard;
class Fetcher;
class FollowedPartition;
class LogHealer;
struct RemoteTier;

struct FollowerCounters {
  uint64_t fetches = 0;
  uint64_t bytes_in = 0;
  uint64_t truncations = 0;  // It includes restarts at the leader's log start.
  uint64_t truncations_below_high_watermark = 0;
  uint64_t repaired_segments = 0;
};

struct FollowerStatus {
  size_t partitions = 0;
  size_t failed_partitions = 0;  // Their logs are offline, or their fetches have been failing for a while.
  int64_t max_lag = 0;
};

class FollowerShard final : public ClusterService, private ReplicaListener {
 public:
  FollowerShard(BrokerShard& here, PeerShard& peers, ReplicationThrottle throttle);
  ~FollowerShard() override;
  // Without it, a replica cannot get past records that its leader has only in the object store.
  void set_remote(RemoteTier* remote) { remote_ = remote; }

  [[nodiscard]] const FollowerCounters& counters() const { return counters_; }
  // Adds the partition to the status if this shard follows it.
  void add_status(const Partition& partition, FollowerStatus& status) const;
  // Returns for each leader the most fetches that it may hold on one connection, or 0 without pipelining.
  [[nodiscard]] std::map<int32_t, int> pipeline_depths() const;
  // Returns whether every replica has the role that the shard's catalog gives it.
  [[nodiscard]] bool has_applied_catalog() const;
  // Returns the number of offsets between the end of the log and the leader's last reported high watermark.
  [[nodiscard]] int64_t lag(const Partition& partition) const;

  // Gives the replica the fetcher that its role needs. Call it when Replica::recovery_source() has changed.
  void assign(Partition& partition);

  void on_catalog_applied(BrokerShard& here) override;
  void start() override;
  void stop() override;
  [[nodiscard]] bool idle() const override;

 private:
  friend class Fetcher;
  friend class FollowedPartition;
  friend class RemoteRebuild;
  friend class RowWriter;
  friend class Truncation;

  using Key = std::pair<Uuid, int32_t>;
  struct KeyHash {
    size_t operator()(const Key& key) const noexcept {
      return (std::hash<Uuid>{}(key.first) * 31) + static_cast<size_t>(key.second);
    }
  };

  // Returns false if the broker has only one disk, because no partition would gain if those of that disk paused.
  [[nodiscard]] bool is_hung(const storage::LogDir* directory) const;
  [[nodiscard]] bool has_hung_disk() const;

  void on_log_opened(Partition& partition) override;
  void on_log_offline(Partition& partition) override;
  void on_condition_changed(Partition& partition) override;
  void on_replica_removed(Partition& partition) override;

  [[nodiscard]] FollowedPartition* find(Uuid topic_id, int32_t index) const;
  // A new connection for copies learns the round trip from `former`, which may be null.
  Fetcher& fetcher_for(int32_t leader, FetchLane lane, const Fetcher* former);
  void collect_soon();
  void collect();
  void free_removed();
  void on_partition_changed(const TopicInfo& topic, const PartitionInfo& info);

  BrokerShard& here_;
  PeerShard& peers_;
  ReplicationThrottle throttle_;
  RemoteTier* remote_ = nullptr;
  size_t rebuild_downloads_ = 0;
  FetchMemory memory_;
  std::shared_ptr<const CatalogSnapshot> applied_;
  ChangeWalk changes_;
  FollowerCounters counters_;
  RepeatedNotice failures_;
  std::unique_ptr<LogHealer> healer_;
  bool stopped_ = false;
  std::map<std::pair<int32_t, FetchLane>, std::unique_ptr<Fetcher>> fetchers_;  // The key begins with the leader.
  std::array<int64_t, 2> fetcher_counts_{};                                     // The second counts those for copies.
  // An entry stays until its replica is removed, even while this broker leads.
  boost::unordered_flat_map<Key, std::unique_ptr<FollowedPartition>, KeyHash> partitions_;
  std::deque<std::unique_ptr<FollowedPartition>> removed_;  // They stay until their disk operations have ended.
  size_t unchecked_removed_ = 0;
  Timer collect_ = Timer::bind<&FollowerShard::collect>(this);
  DeferredWork freeing_ = DeferredWork::bind<&FollowerShard::free_removed>(this);
};

}  // namespace pelton::broker
