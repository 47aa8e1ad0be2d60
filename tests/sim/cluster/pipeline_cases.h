// The steps for pipelined fetches that the directed cases share with the random faults.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/cluster.h"

namespace pelton::sim {

// Sets the round trip between a broker and the two others.
void set_round_trip(Cluster& cluster, int32_t id, uint64_t round_trip_ns);
// Limits what the broker receives from each other one. See SimNetwork::set_bandwidth().
void set_bandwidth(Cluster& cluster, int32_t id, uint64_t bytes_per_second, bool shared);
void set_pipelining(Cluster& cluster, int32_t id, bool enabled);

}  // namespace pelton::sim
