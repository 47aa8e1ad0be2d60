// Sends the reassignments of moves to the controller, under the rules of rules/replica_removal.h.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <span>

#include "pelton/admin.h"
#include "proto/messages/error_code.h"
#include "tools/cli/cluster/move_plan.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/rules/replica_removal.h"

namespace pelton::cli {

using MoveTargets = std::map<const PartitionState*, BrokerIds>;

// The states that the methods take must have the present copies, and markers() applied.
class MoveSteps {
 public:
  // Takes over those of the planned moves that an earlier command has left in or after their first step.
  MoveSteps(client::Admin& admin, std::span<const Move> moves);

  // Requests each move, or its first step.
  client::Error start(const ClusterState& cluster, const MoveTargets& targets);
  // Requests the second steps that are due, and stops the moves that would lose records.
  client::Error advance(const ClusterState& cluster, std::span<const Move> moves);

  [[nodiscard]] const MoveMarkers& markers() const { return markers_; }
  // These partitions keep their old replicas.
  [[nodiscard]] const std::set<client::TopicPartition>& stopped() const { return stopped_; }

 private:
  // Adds the moves that the controller accepts only as a whole to `whole`.
  client::Error request_first_steps(const ClusterState& cluster, const MoveTargets& targets, MoveTargets& whole);
  client::Error request_targets(const ClusterState& cluster, const MoveTargets& targets);

  client::Admin& admin_;
  MoveMarkers markers_;
  std::set<client::TopicPartition> stopped_;
  std::map<client::TopicPartition, std::chrono::steady_clock::time_point> repair_deadlines_;
};

// Returns the partitions to their original replicas.
client::Error revert_moves(client::Admin& admin, const ClusterState& cluster, const PartitionList& partitions);
// Removes the markers that no longer describe a partition, for example because its topic was deleted.
client::Error remove_stale_markers(client::Admin& admin);
// A topic may be deleted at any time, which ends its moves, so that error is always harmless.
client::Error first_failure(const client::Expected<client::PartitionErrors>& result,
                            proto::ErrorCode harmless = proto::ErrorCode::kNone);

}  // namespace pelton::cli
