// TroubledReplicas knows which of a shard's replicas are offline, impaired, being refilled, without room for their copy
// or affected by a false eligibility, so that a search for problems does not have to visit the others.
//
// A replica enters with an event of its log or its metadata. It may recover without one, so the set can have healthy
// replicas too.
#pragma once

#include <functional>
#include <set>

#include "broker/core/metadata/change_walk.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/replica_sweep.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/false_eligibility.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/partition/replica_listener.h"

namespace pelton::broker {

class TroubledReplicas final : public MetadataListener, private ReplicaListener {
 public:
  explicit TroubledReplicas(BrokerShard& here)
      : here_(here),
        changes_(here.shard.loop().budget(), ChangeWalk::Scope::kPartitions,
                 std::bind_front(&TroubledReplicas::on_partition_changed, this)) {
    here.partitions->add_listener(*this);
  }

  void on_catalog_applied(BrokerShard& here) override {
    if (here.config.cluster.has_other_brokers()) changes_.follow(here.catalog);
  }

  // Calls visit(Partition&) for further replicas, and forgets the healthy ones. Returns whether the sweep is complete.
  template <class Visit>
  bool step(ReplicaSweep& sweep, WorkStep& work, const Visit& visit) {
    return sweep.step(keys_, work, 2, [&](const ReplicaKey& key) {
      Partition* partition = here_.partitions->find(key.topic_id, key.index);
      if (partition == nullptr || !is_troubled(*partition)) return true;
      visit(*partition);
      return false;
    });
  }

 private:
  [[nodiscard]] bool is_troubled(Partition& partition) const {
    if (partition.log().failed()) return !partition.log().unopened();
    if (!partition.is_replicated()) return false;
    const ReplicaCondition& condition = partition.replica()->condition();
    return condition.impairment() || condition.refill().exists() || !condition.complete() ||
           condition.reload().has_new_marker() || condition.space().max_bytes == 0 ||
           find_false_eligibility(here_, partition).kind != FalseEligibility::Kind::kNone;
  }

  void on_partition_changed(const TopicInfo& topic, const PartitionInfo& info) {
    if (info.shard != here_.shard.id() || find_false_eligibility(topic, info).kind == FalseEligibility::Kind::kNone)
      return;
    if (Partition* partition = here_.partitions->find(topic.id, info.index)) on_condition_changed(*partition);
  }

  void on_replica_added(Partition& partition) override { on_condition_changed(partition); }
  void on_log_opened(Partition& partition) override { on_condition_changed(partition); }
  void on_log_offline(Partition& partition) override { on_condition_changed(partition); }
  void on_condition_changed(Partition& partition) override {
    if (!is_troubled(partition)) return on_replica_removed(partition);
    keys_.insert({partition.topic_id(), partition.id().partition});
  }
  void on_replica_removed(Partition& partition) override {
    keys_.erase({partition.topic_id(), partition.id().partition});
  }

  BrokerShard& here_;
  ChangeWalk changes_;
  std::set<ReplicaKey> keys_;
};

}  // namespace pelton::broker
