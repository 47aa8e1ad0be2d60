// Shows a plan: its moves, each broker before and after them, and what they cost.
#pragma once

#include <span>
#include <string>

#include "tools/cli/cluster/move_plan.h"
#include "tools/cli/operations/cluster_format.h"

namespace pelton::cli {

struct PlanReport {
  const ClusterState& cluster;
  std::span<const Move> moves;  // They are in the order of their execution.
  MoveLimits limits;
  bool sampled = false;  // Without it, the traffic is unknown.
  PartitionList too_busy;

  [[nodiscard]] std::string text() const;
  [[nodiscard]] std::string json() const;
};

std::string moves_table(const ClusterState& cluster, std::span<const Move> moves);
JsonObject moves_json(const ClusterState& cluster, std::span<const Move> moves);

}  // namespace pelton::cli
