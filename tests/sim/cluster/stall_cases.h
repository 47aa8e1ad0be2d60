// The steps for pelton.follower.stall.ms that the directed cases share with the random faults.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/cluster.h"

namespace pelton::sim {

// Sets the cluster-wide default. A limit of 0 turns the rule off.
void set_stall_limit(Cluster& cluster, uint64_t limit_ns);
// Returns the removals that the broker's present process has counted, or 0 unless it is ready.
uint64_t stall_removals(Cluster& cluster, int32_t id);

}  // namespace pelton::sim
