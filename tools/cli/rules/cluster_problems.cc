#include "tools/cli/rules/cluster_problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "broker/core/common/voter_health.h"

namespace pelton::cli {

bool controller_is_down(const client::QuorumDescription& quorum, const client::QuorumVoter& voter) {
  int64_t now_ms = -1;
  for (const client::QuorumVoter& each : quorum.voters) now_ms = std::max(now_ms, each.last_fetch_ms);
  return voter.id != quorum.leader && broker::voter_is_silent(voter.last_fetch_ms, now_ms);
}

const char* controller_state(const client::QuorumDescription& quorum, const client::QuorumVoter& voter) {
  if (voter.id == quorum.leader) return "active";
  return controller_is_down(quorum, voter) ? "down" : "standby";
}

std::vector<std::string> cluster_problems(const ClusterState& cluster) {
  std::vector<std::string> problems;
  if (cluster.controller_error) {
    problems.push_back(fmt::format("No active controller responds ({}).", cluster.controller_error.message()));
  }
  for (const auto& [id, broker] : cluster.brokers) {
    if (!broker.up()) problems.push_back(fmt::format("Broker {} is down: {}.", id, broker.down_reason));
    if (!broker.damaged.empty()) {
      problems.push_back(
          fmt::format("Partitions with damaged batches on broker {}: {}, including {}-{}. If no other replica has "
                      "those records, stop the broker and run 'pelton-cli log repair'.",
                      id, broker.damaged.size(), broker.damaged.front().topic, broker.damaged.front().partition));
    }
    for (const client::LogDirDescription& directory : broker.log_dirs) {
      if (!directory.online)
        problems.push_back(fmt::format("Directory {} of broker {} is offline.", directory.path, id));
    }
  }
  const auto failed = std::ranges::find_if(cluster.partitions, &PartitionState::log_failed);
  if (failed != cluster.partitions.end()) {
    problems.push_back(fmt::format(
        "Partitions whose log has failed or cannot be loaded: {}, including {}-{}. The broker has logged the reason.",
        std::ranges::count_if(cluster.partitions, &PartitionState::log_failed), failed->id.topic,
        failed->id.partition));
  }
  for (const client::QuorumVoter& voter : cluster.quorum.voters) {
    if (!controller_is_down(cluster.quorum, voter)) continue;
    problems.push_back(fmt::format("Controller {} is down: it does not fetch the metadata log.", voter.id));
  }
  return problems;
}

}  // namespace pelton::cli
