// Plans where replicas go. The planner performs no I/O, and the same input gives the same plan.
//
// Its goals are, in this order: spread each partition over the racks, spread each topic over the brokers, and give the
// brokers equally many replicas. It counts replicas per topic because the partitions of a topic carry similar loads.
// Where it has a choice, it moves the smallest replica. A pass takes time in proportion to replicas times brokers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "pelton/error.h"
#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

struct PlanGoal {
  std::set<client::TopicPartition> only;  // Unless it is empty, the other partitions stay where they are.
  BrokerIds drained;                      // These brokers lose their replicas.
  BrokerIds excluded;                     // These brokers receive no replicas, like those that are down or cordoned.
  size_t replication_factor = 0;          // With 0, each partition keeps its own.
  bool rebalance = false;                 // Without it, only the replicas that have to move do.
  bool ignore_racks = false;
};

// Returns the new replicas for each element of cluster.partitions. Reassignments in progress count as finished.
client::Expected<std::vector<BrokerIds>> plan_replicas(const ClusterState& cluster, const PlanGoal& goal);

}  // namespace pelton::cli
