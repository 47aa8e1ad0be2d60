// Chooses the preferred leaders. That only reorders the lists of replicas, and copies no data.
#pragma once

#include <cstdint>
#include <vector>

#include "tools/cli/rules/cluster_state.h"
#include "tools/cli/rules/replica_planner.h"

namespace pelton::cli {

// Evens out the leader traffic and the leader counts. Without goal.rebalance, only drained leaders are replaced.
void plan_leaders(const ClusterState& cluster, const PlanGoal& goal, std::vector<Placement>& placements);

// Returns a placement for each partition, in which the broker comes last, unless its in-sync successors lack records.
// The successors are chosen for an even load.
std::vector<Placement> plan_demotion(const ClusterState& cluster, int32_t broker);

}  // namespace pelton::cli
