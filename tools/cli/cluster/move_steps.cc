#include "tools/cli/cluster/move_steps.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/drain_cordon.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

Error store_markers(client::Admin& admin, const MoveMarkers& markers, bool present) {
  if (markers.empty()) return {};
  client::ConfigChanges changes;
  for (const std::string& name : markers) changes[name] = present ? std::optional<std::string>("true") : std::nullopt;
  return admin.alter_configs({client::ConfigResourceType::kBroker, ""}, changes);
}

bool loses_absent_replica(const ClusterState& cluster, const PartitionState& partition, const BrokerIds& to) {
  return !std::ranges::all_of(without_ids(partition.replicas, to), [&](int32_t id) { return cluster.is_up(id); });
}

}  // namespace

MoveSteps::MoveSteps(client::Admin& admin, std::span<const Move> moves) : admin_(admin) {
  for (const Move& move : moves) {
    if (!move.partition->move_marker.empty()) markers_.insert(move.partition->move_marker);
  }
}

Error MoveSteps::start(const ClusterState& cluster, const MoveTargets& targets) {
  MoveTargets stepwise, whole;
  for (const auto& [partition, to] : targets) {
    (needs_two_steps(cluster, *partition, to) ? stepwise : whole)[partition] = to;
  }
  if (Error error = request_first_steps(cluster, stepwise, whole)) return error;
  std::erase_if(whole, [&](const auto& entry) {
    if (!removal_risks_records(cluster, *entry.first, entry.second)) return false;
    stopped_.insert(entry.first->id);
    return true;
  });
  return request_targets(cluster, whole);
}

Error MoveSteps::request_first_steps(const ClusterState& cluster, const MoveTargets& targets, MoveTargets& whole) {
  client::ReassignmentChanges changes;
  MoveMarkers added, replaced;
  for (const auto& [partition, to] : targets) {
    changes[partition->id] = intermediate_replicas(*partition, to);
    added.insert(marker_of_move(cluster, *partition, to));
    if (!partition->move_marker.empty()) replaced.insert(partition->move_marker);
  }
  // The markers come first, so that no later command can take the intermediate replicas for the replication factor.
  if (Error error = store_markers(admin_, added, true)) return error;
  markers_.insert(added.begin(), added.end());
  auto refused = reassign_despite_cordons(admin_, cluster, changes);
  if (!refused) return refused.error();
  // Another command that has just ended may have taken the markers for stale ones.
  if (Error error = store_markers(admin_, added, true)) return error;
  for (const auto& [partition, to] : targets) {
    const auto found = refused->find(partition->id);
    if (found == refused->end()) continue;
    replaced.erase(partition->move_marker);
    // No list can keep a broker that is unregistered, or that is cordoned and down.
    if (!has_code(found->second, proto::ErrorCode::kInvalidReplicaAssignment) ||
        !loses_absent_replica(cluster, *partition, to)) {
      continue;
    }
    whole[partition] = to;
    refused->erase(found);
  }
  if (Error error = store_markers(admin_, replaced, false)) return error;
  for (const std::string& marker : replaced) markers_.erase(marker);
  return first_failure(refused);
}

Error MoveSteps::request_targets(const ClusterState& cluster, const MoveTargets& targets) {
  client::ReassignmentChanges changes;
  MoveMarkers ended;
  for (const auto& [partition, to] : targets) {
    changes[partition->id] = to;
    if (!partition->move_marker.empty()) ended.insert(partition->move_marker);
  }
  if (Error error = first_failure(reassign_despite_cordons(admin_, cluster, changes))) return error;
  for (const std::string& marker : ended) markers_.erase(marker);
  return store_markers(admin_, ended, false);
}

Error MoveSteps::advance(const ClusterState& cluster, std::span<const Move> moves) {
  const auto now = std::chrono::steady_clock::now();
  MoveTargets due;
  PartitionList endangered;
  for (const Move& move : moves) {
    const PartitionState* partition = cluster.find(move.partition->id);
    if (partition == nullptr || partition->target() != move.to) continue;
    const bool risky = removal_risks_records(cluster, *partition, move.to);
    const BrokerIds copying = awaited_replicas(*partition);
    if (partition->move_marker.empty()) {
      // The partition has lost its last copy since the move began, and the controller would complete the move anyway.
      if (risky && copying == partition->adding && cluster.copies(*partition).empty()) endangered.push_back(partition);
    } else if (copying.empty() && !risky) {
      due[partition] = move.to;
    } else if (copying.empty()) {
      // A repair that can succeed usually does so within seconds.
      const auto deadline = repair_deadlines_.emplace(partition->id, now + kMetadataDelay).first->second;
      if (now > deadline) stopped_.insert(partition->id);
    }
  }
  if (Error error = revert_moves(admin_, cluster, endangered)) return error;
  for (const PartitionState* partition : endangered) stopped_.insert(partition->id);
  return request_targets(cluster, due);
}

Error revert_moves(client::Admin& admin, const ClusterState& cluster, const PartitionList& partitions) {
  constexpr auto kNotRunning = proto::ErrorCode::kNoReassignmentInProgress;
  client::ReassignmentChanges cancellations, removals;
  for (const PartitionState* partition : partitions) cancellations[partition->id] = std::nullopt;
  const auto refused = admin.alter_reassignments(cancellations);
  if (!refused) return refused.error();
  MoveMarkers ended;
  for (const PartitionState* partition : partitions) {
    const auto found = refused->find(partition->id);
    const bool between_steps = found != refused->end() && has_code(found->second, kNotRunning);
    if (partition->move_marker.empty() || (found != refused->end() && !between_steps)) continue;
    // The controller drops only the replicas that it is still adding, and not those of a finished or replaced request.
    const BrokerIds left = without_ids(partition->replicas, between_steps ? BrokerIds() : partition->controller_adding);
    if (left != partition->original()) removals[partition->id] = partition->original();
    ended.insert(partition->move_marker);
  }
  if (Error error = first_failure(reassign_despite_cordons(admin, cluster, removals))) return error;
  if (Error error = store_markers(admin, ended, false)) return error;
  return first_failure(refused, kNotRunning);
}

Error remove_stale_markers(client::Admin& admin) {
  auto markers = read_move_markers(admin);
  if (!markers || markers->empty()) return markers.error();
  auto topics = admin.list_topics();
  if (!topics) return topics.error();
  ClusterState cluster;
  add_topics(cluster, std::move(*topics));
  if (Error error = read_reassignments(admin, cluster)) return error;
  apply_move_markers(cluster, *markers);
  for (const PartitionState& partition : cluster.partitions) markers->erase(partition.move_marker);
  return store_markers(admin, *markers, false);
}

Error first_failure(const Expected<client::PartitionErrors>& result, proto::ErrorCode harmless) {
  if (!result) return result.error();
  for (const auto& [partition, error] : *result) {
    if (!has_code(error, harmless) && error.code() != ErrorCode::kUnknownTopicOrPartition) return error;
  }
  return {};
}

}  // namespace pelton::cli
