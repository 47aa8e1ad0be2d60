// Executes and cancels moves. All state is in the cluster, so a later command on any machine can take over.
#pragma once

#include <set>
#include <span>

#include "pelton/admin.h"
#include "tools/cli/cluster/move_plan.h"

namespace pelton::cli {

// The moves must be in order_for_execution().
// Reports progress on standard error. After an interrupt or a failure, the moves that have started continue throttled.
// If old replicas have to stay because they may hold the only copy of records, it fails after the other moves.
// Returns the partitions that were deleted before their moves had finished.
client::Expected<std::set<client::TopicPartition>> execute_moves(client::Admin& admin, std::span<const Move> moves,
                                                                 MoveLimits limits);
// The moves come from running_moves().
client::Error cancel_moves(client::Admin& admin, const ClusterState& cluster, std::span<const Move> moves);

}  // namespace pelton::cli
