// Chooses the replica that leads a partition after an unclean election. Nothing here performs I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

// A broker that is down or does not respond has no entry.
using CopiesByBroker = std::map<int32_t, client::ReplicaCopy>;

struct RecoveryPlan {
  BrokerIds order;      // It lists all replicas, and begins with the new leader.
  std::string refusal;  // If it is not empty, no replica may lead.
};

// With `force`, a copy that is not electable may lead even if a better one may exist. `replicas` must not be empty.
RecoveryPlan plan_recovery(const BrokerIds& replicas, const CopiesByBroker& copies, bool force);
// Returns whether an election in the order `replicas` keeps the records of `best`, because its winner has or copies
// them.
bool keeps_records(const BrokerIds& replicas, const CopiesByBroker& copies, int32_t best);
// Returns whether the broker has to accept a copy in this state before the controller can elect it.
bool needs_acceptance(client::CopyState state);

}  // namespace pelton::cli
