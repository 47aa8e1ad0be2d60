// RecoveryShard connects the parts that recover one shard's partitions after they have lost all in-sync replicas.
#pragma once

#include <cstdint>

#include "broker/core/metadata/change_walk.h"
#include "broker/core/shard/cluster_service.h"
#include "broker/replica/partition/replica_listener.h"
#include "broker/replica/recovery/leader_recovery.h"
#include "broker/replica/recovery/lost_partitions.h"

namespace pelton::broker {

class RecoveryShard final : public ClusterService, private ReplicaListener {
 public:
  RecoveryShard(BrokerShard& here, PeerShard& peers, FollowerShard& followers, IsrShard& isr, RemoteTier* remote);

  // Serves a query. If the copy is in the state `accept`, an operator has decided that it may lead.
  CopyReport describe(Partition& partition, int32_t epoch, CopyState accept);

  void on_catalog_applied(BrokerShard& here) override;
  void start() override;
  void stop() override;

 private:
  void on_log_opened(Partition& partition) override;
  void on_log_offline(Partition& partition) override { watch(partition); }
  void on_condition_changed(Partition& partition) override { watch(partition); }
  void on_replica_removed(Partition& partition) override;
  void on_partition_changed(const TopicInfo& topic, const PartitionInfo& info);
  void watch(Partition& partition);

  BrokerShard& here_;
  ChangeWalk changes_;
  CopyQueries queries_;
  CopyAcceptor acceptor_;
  LeaderRecovery leaders_;
  LostPartitions lost_;
};

}  // namespace pelton::broker
