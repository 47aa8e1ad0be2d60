// Measures how fast the partitions of a cluster grow, with requests that Apache Kafka supports too.
#pragma once

#include <chrono>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"
#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

inline constexpr Option kSampleOption{"--sample", "SECONDS", "Measure the traffic for this long (default: 3)."};

std::chrono::seconds sample_duration(Arguments& arguments);
// Sets PartitionState::write_rate. The state must have been read with kAllReplicas.
Error sample_write_rates(client::Admin& admin, ClusterState& cluster, std::chrono::seconds duration);

}  // namespace pelton::cli
