// The problems of nodes that `cluster status` and the console report. ClusterState::health() judges the partitions.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

bool controller_is_down(const client::QuorumDescription& quorum, const client::QuorumVoter& voter);
// Returns "active", "standby" or "down".
const char* controller_state(const client::QuorumDescription& quorum, const client::QuorumVoter& voter);

// Returns a sentence for each problem of a broker, a log directory or a controller.
std::vector<std::string> cluster_problems(const ClusterState& cluster);

}  // namespace pelton::cli
