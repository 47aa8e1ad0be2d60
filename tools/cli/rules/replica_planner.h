// Plans where replicas go. The planner performs no I/O, and the same input gives the same plan.
//
// Its goals are, in this order: spread each partition over the racks, leave room on every disk, and even out the write
// traffic, the disk usage, the leader traffic and the counts. docs/design/balancing.md explains the method.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "pelton/error.h"
#include "tools/cli/rules/cluster_state.h"
#include "tools/cli/rules/replica_locations.h"

namespace pelton::cli {

struct PlanGoal {
  std::set<client::TopicPartition> only;  // Unless it is empty, the other partitions stay where they are.
  BrokerIds drained;                      // These brokers lose their replicas.
  BrokerIds excluded;                     // These brokers receive no replicas, like those that are down or cordoned.
  size_t replication_factor = 0;          // With 0, each partition keeps its own.
  bool rebalance = false;                 // Without it, only the replicas that have to move do.
  bool ignore_racks = false;
  bool ignore_space = false;  // A rebalance treats the free space as unknown.

  [[nodiscard]] bool selects(const PartitionState& partition) const {
    return only.empty() || only.contains(partition.id);
  }
  [[nodiscard]] bool receives_replicas(int32_t id, const BrokerState& broker) const;
};

struct Placement {
  BrokerIds replicas;
  PathByBroker log_dirs{};  // It names the directory of each copy on a broker that has a choice.
  size_t round = 0;         // The copies may need the space that the moves of earlier rounds free.
};

// Returns a placement for each element of cluster.partitions. Reassignments in progress count as finished. A replica
// that a drain or a higher replication factor needs is placed even where no disk has room, so the caller checks that.
client::Expected<std::vector<Placement>> plan_replicas(const ClusterState& cluster, const PlanGoal& goal);

// Returns the partitions that alone give their leader over 10% more than a broker's mean, the busiest first.
std::vector<const PartitionState*> too_busy_partitions(const ClusterState& cluster, const PlanGoal& goal);

}  // namespace pelton::cli
