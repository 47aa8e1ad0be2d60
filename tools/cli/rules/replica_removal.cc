#include "tools/cli/rules/replica_removal.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <ranges>
#include <utility>

namespace pelton::cli {
namespace {

// The topic id keeps a marker from applying to a later topic of the same name.
std::string marker_stem(const ClusterState& cluster, const PartitionState& partition, const BrokerIds& replicas) {
  return fmt::format("{}{}.{}.{}.", kMoveMarkerPrefix, cluster.topic_ids.at(partition.id.topic), partition.id.partition,
                     fmt::join(replicas, "-"));
}

// Returns those of the replicas that a text such as "1-2" names.
BrokerIds replicas_named(const BrokerIds& replicas, std::string_view text) {
  BrokerIds ids;
  for (const auto word : std::views::split(text, '-')) {
    const auto is_named = [&](int32_t id) { return std::to_string(id) == std::string_view(word); };
    if (const auto found = std::ranges::find_if(replicas, is_named); found != replicas.end()) ids.push_back(*found);
  }
  return ids;
}

}  // namespace

// Without a leader, the controller removes nothing before an election, but it does not wait for a repair after that.
// A new replica is no proof by itself, because Apache Kafka does not report a gap that it has copied.
bool removal_risks_records(const ClusterState& cluster, const PartitionState& partition, const BrokerIds& to) {
  const BrokerIds leaving = without_ids(partition.replicas, to);
  if (partition.incomplete.empty() || leaving.empty()) return false;
  if (partition.leader < 0) {
    return std::ranges::any_of(partition.incomplete, [&](const auto& entry) {
      return has_id(to, entry.first) && (entry.second.has_damage || entry.second.lack_offsets > 0);
    });
  }
  const BrokerIds copies = cluster.copies(partition);
  return without_ids(copies, leaving).empty() || without_ids(copies, partition.adding).empty() ||
         cluster.leaves_only_unproven_copies(partition, leaving);
}

bool cancellation_risks_records(const ClusterState& cluster, const PartitionState& partition) {
  const BrokerIds lacking = without_ids(cluster.lacking(partition), partition.adding);
  if (!lacking.empty() && cluster.leaves_only_unproven_copies(partition, partition.adding)) return true;
  if (lacking.empty() || !without_ids(cluster.copies(partition), partition.adding).empty()) return false;
  return std::ranges::any_of(partition.adding, [&](int32_t id) {
    const auto report = partition.incomplete.find(id);
    if (report == partition.incomplete.end()) return has_id(partition.isr, id) || !cluster.is_up(id);
    return !lack_the_same(report->second, partition.incomplete.at(lacking.front()));
  });
}

bool needs_two_steps(const ClusterState& cluster, const PartitionState& partition, const BrokerIds& to) {
  if (without_ids(to, partition.original()).empty()) return false;
  // Only a marker remembers the original replicas when a move gets another target.
  if (!partition.move_marker.empty()) return true;
  const BrokerIds leaving = without_ids(partition.replicas, to);
  // The controller does not forget the replicas that a running reassignment removes, unless another removes some too.
  if (leaving.empty() || !partition.removing.empty() || partition.reporting.empty()) return false;
  const size_t staying = without_ids(without_ids(cluster.copies(partition), partition.adding), leaving).size();
  if (staying >= 2 && !cluster.leaves_only_unproven_copies(partition, leaving)) return false;
  // The controller completes a second step only when all remaining replicas are in sync.
  return !partition.incomplete.empty() || std::ranges::all_of(to, [&](int32_t id) { return cluster.is_up(id); });
}

BrokerIds intermediate_replicas(const PartitionState& partition, const BrokerIds& to) {
  BrokerIds replicas = to;
  for (const int32_t id : without_ids(partition.replicas, to)) replicas.push_back(id);
  return replicas;
}

// A replica that only an earlier target has added may never catch up, which can be the reason for the new target.
BrokerIds awaited_replicas(const PartitionState& partition) {
  const BrokerIds abandoned = without_ids(partition.removing, partition.controller_adding);
  return without_ids(without_ids(partition.adding, abandoned), partition.isr);
}

// After the prefix, the parts are the topic id, the partition, and the intermediate, added and removed replicas.
std::string marker_of_move(const ClusterState& cluster, const PartitionState& partition, const BrokerIds& to) {
  const BrokerIds replicas = intermediate_replicas(partition, to);
  const BrokerIds adding = without_ids(replicas, partition.original());
  const BrokerIds removing = without_ids(replicas, to);
  return fmt::format("{}{}.{}", marker_stem(cluster, partition, replicas), fmt::join(adding, "-"),
                     fmt::join(removing, "-"));
}

void apply_move_markers(ClusterState& cluster, const MoveMarkers& markers) {
  if (markers.empty()) return;
  for (PartitionState& partition : cluster.partitions) {
    const std::string stem = marker_stem(cluster, partition, partition.replicas);
    const auto marker = markers.lower_bound(stem);
    if (!partition.removing.empty() || marker == markers.end() || !marker->starts_with(stem)) continue;
    const std::string_view lists = std::string_view(*marker).substr(stem.size());
    const size_t dot = lists.find('.');
    if (dot == std::string_view::npos) continue;
    BrokerIds adding = replicas_named(partition.replicas, lists.substr(0, dot));
    BrokerIds removing = replicas_named(partition.replicas, lists.substr(dot + 1));
    if (without_ids(partition.replicas, adding).empty() || without_ids(partition.replicas, removing).empty()) continue;
    partition.controller_adding = std::exchange(partition.adding, std::move(adding));
    partition.removing = std::move(removing);
    partition.move_marker = *marker;
  }
}

}  // namespace pelton::cli
