// The problems of nodes that `cluster status` and the console report. ClusterState::health() judges the partitions.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

bool controller_is_down(const client::QuorumDescription& quorum, const client::QuorumVoter& voter);
// Returns "active", "standby" or "down".
const char* controller_state(const client::QuorumDescription& quorum, const client::QuorumVoter& voter);

// Returns a text for each problem of a broker, a log directory or a controller that makes the cluster unhealthy.
std::vector<std::string> cluster_problems(const ClusterState& cluster);
// Returns the other problems that the brokers list.
std::vector<std::string> cluster_warnings(const ClusterState& cluster);

}  // namespace pelton::cli
