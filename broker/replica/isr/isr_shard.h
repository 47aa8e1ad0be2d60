// IsrShard decides when the partitions that one shard leads change their ISR.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/change_walk.h"
#include "broker/core/shard/cluster_service.h"
#include "broker/replica/isr/laggard_watch.h"
#include "broker/replica/isr/replication_throttle.h"
#include "broker/replica/partition/partition_walk.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class PeerShard;
class IsrSender;
struct FollowerFetch;

struct IsrCounters {
  uint64_t expands = 0;
  uint64_t shrinks = 0;
  uint64_t stall_removals = 0;  // They also count as shrinks.
  uint64_t failed_updates = 0;
  uint64_t replication_bytes_out = 0;
  uint64_t handovers = 0;
  uint64_t isolated_partitions = 0;  // This is the number at the last complete check.
};

class IsrShard final : public ClusterService {
 public:
  IsrShard(BrokerShard& here, PeerShard& peers, ReplicationThrottle throttle, IntactQuery query);
  ~IsrShard() override;

  // Records that a Fetch request of this broker has arrived, whichever partitions it names.
  void on_contact(int32_t broker);
  // Records a follower's progress in a partition that this broker leads.
  void on_fetch(Partition& partition, const FollowerFetch& fetch);
  // Proposes the change that a partition needs, if this broker leads it.
  // Returns whether the leader is isolated from its followers.
  bool check(Partition& partition);
  void on_config_changed() override;
  void on_catalog_applied(BrokerShard& here) override;
  void stop() override;

  IsrCounters& counters() { return counters_; }
  [[nodiscard]] const ReplicationThrottle& throttle() const { return throttle_; }

 private:
  void check_after(uint64_t delay_ns);
  void check_some();
  void note_unfenced(const BrokersById& before, const BrokersById& after);
  void on_topic_changed(const TopicInfo& topic, const PartitionInfo& info);
  bool check_isolation(Partition& partition);
  void submit(const Partition& partition);

  BrokerShard& here_;
  PeerShard& peers_;
  ReplicationThrottle throttle_;
  RepeatedNotice isolated_;
  uint64_t isolated_in_walk_ = 0;
  std::shared_ptr<const BrokersById> brokers_;
  ChangeWalk changes_;
  std::unique_ptr<IsrSender> sender_;  // It is created for the first proposal.
  LaggardWatch laggards_;
  uint64_t stall_limit_ns_ = 0;  // This is the setting at the last change of the configuration.
  PartitionWalk walk_;
  Timer timer_ = Timer::bind<&IsrShard::check_some>(this);
  DeferredWork rest_ = DeferredWork::bind<&IsrShard::check_some>(this);
  bool stopped_ = false;
  IsrCounters counters_;
};

}  // namespace pelton::broker
