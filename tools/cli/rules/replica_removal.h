// Decides when a command may remove replicas. Nothing here performs I/O.
//
// The controller removes the old replicas as soon as the new ones are in the ISR, which they also join with a gap, and
// the copying can reveal damage. Unless two complete replicas stay in place to repair each other, a move therefore
// takes two steps: the command adds the new replicas, checks the copies, and then removes the old ones. The controller
// knows only the present step, so a marker describes the whole move for a command that resumes, lists or cancels it.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

// Returns whether the replicas that are not in `to` may hold the only copy of records whose loss is not accepted.
bool removal_risks_records(const ClusterState& cluster, const PartitionState& partition, const BrokerIds& to);
// Returns the same about the replicas that a move is adding.
bool cancellation_risks_records(const ClusterState& cluster, const PartitionState& partition);
bool needs_two_steps(const ClusterState& cluster, const PartitionState& partition, const BrokerIds& to);
// Returns the replicas between the two steps.
BrokerIds intermediate_replicas(const PartitionState& partition, const BrokerIds& to);
// Returns the new replicas that have to join the ISR before the old ones can be removed.
BrokerIds awaited_replicas(const PartitionState& partition);

// A marker is the name of a setting in the broker defaults. Brokers store and list a setting that they do not know, but
// hide its value, so the name has all the data.
using MoveMarkers = std::set<std::string>;
inline constexpr std::string_view kMoveMarkerPrefix = "moved.by.pelton.cli.";

std::string marker_of_move(const ClusterState& cluster, const PartitionState& partition, const BrokerIds& to);
// Makes each partition that has exactly the intermediate replicas of a marker look like one that is being reassigned.
void apply_move_markers(ClusterState& cluster, const MoveMarkers& markers);

}  // namespace pelton::cli
