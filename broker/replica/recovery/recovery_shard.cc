#include "broker/replica/recovery/recovery_shard.h"

#include <functional>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {

RecoveryShard::RecoveryShard(BrokerShard& here, PeerShard& peers, FollowerShard& followers, IsrShard& isr,
                             RemoteTier* remote)
    : here_(here),
      changes_(here.shard.loop().budget(), ChangeWalk::Scope::kPartitions,
               std::bind_front(&RecoveryShard::on_partition_changed, this)),
      queries_(here, peers),
      acceptor_(here, remote),
      leaders_(here, queries_, acceptor_, followers, isr),
      lost_(here, peers, queries_, acceptor_) {}

CopyReport RecoveryShard::describe(Partition& partition, int32_t epoch, CopyState accept) {
  acceptor_.accept(partition, accept);
  if (acceptor_.is_accepting({partition.topic_id(), partition.id().partition})) return {};
  return report_copy(here_, partition, epoch);
}

void RecoveryShard::on_catalog_applied(BrokerShard& here) {
  if (!here.partitions->loaded()) return;
  if (is_active_broker(here, here.config.node_id)) leaders_.on_unfenced();
  changes_.follow(here.catalog);
}

void RecoveryShard::on_partition_changed(const TopicInfo& topic, const PartitionInfo& info) {
  if (info.shard != here_.shard.id()) return;
  if (Partition* partition = here_.partitions->find_current(topic.id, info.index)) watch(*partition);
}

void RecoveryShard::start() { here_.partitions->add_listener(*this); }

void RecoveryShard::stop() {
  queries_.stop();
  lost_.stop();
}

void RecoveryShard::on_log_opened(Partition& partition) {
  acceptor_.forget({partition.topic_id(), partition.id().partition});
  watch(partition);
}

void RecoveryShard::on_replica_removed(Partition& partition) {
  acceptor_.forget({partition.topic_id(), partition.id().partition});
}

void RecoveryShard::watch(Partition& partition) {
  leaders_.watch(partition);
  lost_.watch(partition);
}

}  // namespace pelton::broker
