// Measures how fast the partitions of a cluster grow, with requests that Apache Kafka supports too.
#pragma once

#include <chrono>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"
#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

inline constexpr std::chrono::seconds kDefaultSample{3};
inline constexpr Option kSampleOption{"--sample", "SECONDS",
                                      "Measure the traffic for this long (default: 3). With 0, ignore the traffic."};

std::chrono::seconds sample_duration(Arguments& arguments);
// Sets PartitionState::write_rate. The state must have been read with kAllReplicas. A broker that stops responding is
// marked as down. With a duration of 0, the call sends no request and all rates are 0.
Error sample_write_rates(client::Admin& admin, ClusterState& cluster, std::chrono::seconds duration);
// Works like read_for_planning(), and adds the write rates. It reads the cluster after the sample, which may be long.
Expected<ClusterState> read_with_write_rates(client::Admin& admin, std::chrono::seconds duration);

}  // namespace pelton::cli
