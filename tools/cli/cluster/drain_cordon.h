// Keeps new partitions off drained brokers, with cordoned.log.dirs=*. A second setting marks such a cordon as a
// drain's, so that a later plan may lift it, whereas an operator's own cordon stays.
#pragma once

#include "pelton/admin.h"
#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

// A drain also works without a cordon, so an obstacle is only a warning.
void cordon_drained(client::Admin& admin, const ClusterState& cluster, const BrokerIds& drained);
// Returns the running brokers that a drain has cordoned.
client::Expected<BrokerIds> find_drain_cordons(client::Admin& admin, const ClusterState& cluster);
client::Error lift_drain_cordons(client::Admin& admin, const BrokerIds& ids);
// Lifts the cordons of those brokers that have the mark.
client::Error cancel_drain_cordons(client::Admin& admin, const ClusterState& cluster, const BrokerIds& drained);

// Works like Admin::alter_reassignments(). Controllers from Apache Kafka 4.4.0 on refuse a list with a cordoned broker
// even if that broker has the replica already (KAFKA-20832). Such a cordon is lifted for the request and then restored,
// even after Ctrl-C. A cordon still keeps new replicas off its broker. If a cordon cannot be restored, the result is a
// kAborted error that names the remedy, although the changes may have been applied.
client::Expected<client::PartitionErrors> reassign_despite_cordons(client::Admin& admin, const ClusterState& cluster,
                                                                   const client::ReassignmentChanges& changes);

}  // namespace pelton::cli
