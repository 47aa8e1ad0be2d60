#include "tools/cli/rules/cluster_problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "broker/core/common/voter_health.h"

namespace pelton::cli {
namespace {

void add_listed_problems(int32_t id, const BrokerState& broker, bool severe, std::vector<std::string>& texts) {
  for (const client::BrokerProblem& problem : broker.problems) {
    if (problem.severe == severe) texts.push_back(fmt::format("Broker {}: {}", id, problem.text));
  }
}

// Returns a text such as "2, including orders-0", or nothing if no partition passes the test.
std::string count_partitions(const ClusterState& cluster, const auto& test) {
  const auto first = std::ranges::find_if(cluster.partitions, test);
  if (first == cluster.partitions.end()) return {};
  return fmt::format("{}, including {}-{}", std::ranges::count_if(cluster.partitions, test), first->id.topic,
                     first->id.partition);
}

// A broker's own list describes these faults better, but Apache Kafka has none, and not every user may read it.
void add_observed_problems(const ClusterState& cluster, int32_t id, std::vector<std::string>& texts) {
  const std::string lacking =
      count_partitions(cluster, [&](const PartitionState& each) { return has_id(cluster.lacking(each), id); });
  if (!lacking.empty()) {
    texts.push_back(
        fmt::format("Partitions with damaged batches or missing segments on broker {}: {}. If no other replica has "
                    "those records, stop the broker and run 'pelton-cli log repair'.",
                    id, lacking));
  }
  for (const client::LogDirDescription& directory : cluster.brokers.at(id).log_dirs) {
    if (!directory.online) texts.push_back(fmt::format("Directory {} of broker {} is offline.", directory.path, id));
  }
  const std::string failed = count_partitions(
      cluster, [&](const PartitionState& each) { return each.log_failed && has_id(each.replicas, id); });
  if (!failed.empty()) {
    texts.push_back(fmt::format(
        "Partitions whose log has failed or cannot be loaded: {}. Broker {} has logged the reason.", failed, id));
  }
}

}  // namespace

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
    if (!broker.up()) {
      problems.push_back(fmt::format("Broker {} is down: {}.", id, broker.down_reason));
    } else if (broker.has_severe_problem()) {
      add_listed_problems(id, broker, true, problems);
    } else {
      add_observed_problems(cluster, id, problems);
    }
  }
  for (const client::QuorumVoter& voter : cluster.quorum.voters) {
    if (!controller_is_down(cluster.quorum, voter)) continue;
    problems.push_back(fmt::format("Controller {} is down: it does not fetch the metadata log.", voter.id));
  }
  return problems;
}

std::vector<std::string> cluster_warnings(const ClusterState& cluster) {
  std::vector<std::string> warnings;
  for (const auto& [id, broker] : cluster.brokers) add_listed_problems(id, broker, false, warnings);
  return warnings;
}

}  // namespace pelton::cli
