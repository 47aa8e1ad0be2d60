// TroubledReplicas knows which of a shard's replicas are offline, impaired, or being refilled, so that a search for
// problems does not have to visit the others.
//
// A replica enters with an event of its log. It may recover without one, so the set can have healthy replicas too.
#pragma once

#include <set>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/replica_sweep.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/partition/replica_listener.h"

namespace pelton::broker {

class TroubledReplicas final : private ReplicaListener {
 public:
  explicit TroubledReplicas(PartitionSet& partitions) : partitions_(partitions) { partitions.add_listener(*this); }

  // Calls visit(Partition&) for further replicas, and forgets the healthy ones. Returns whether the sweep is complete.
  template <class Visit>
  bool step(ReplicaSweep& sweep, WorkStep& work, const Visit& visit) {
    return sweep.step(keys_, work, 2, [&](const ReplicaKey& key) {
      Partition* partition = partitions_.find(key.topic_id, key.index);
      if (partition == nullptr || !is_troubled(*partition)) return true;
      visit(*partition);
      return false;
    });
  }

 private:
  static bool is_troubled(Partition& partition) {
    if (partition.log().failed()) return !partition.log().unopened();
    if (!partition.is_replicated()) return false;
    const ReplicaCondition& condition = partition.replica()->condition();
    return condition.impairment() || condition.refill().exists() || !condition.complete() ||
           condition.reload().has_new_marker();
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

  PartitionSet& partitions_;
  std::set<ReplicaKey> keys_;
};

}  // namespace pelton::broker
