// Finds out from the catalog where a partition's leader is.
#pragma once

#include <cstdint>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

enum class LeaderLocation : uint8_t {
  kThisBroker,   // PartitionInfo::shard owns the log. That shard must still check that it leads.
  kOtherBroker,  // PartitionInfo::leader is the target of a Peer.
  kNowhere,
};

// A single node leads every partition, whichever leader its metadata names.
inline LeaderLocation locate_leader(const BrokerShard& here, const PartitionInfo& partition) {
  if (!here.config.cluster.has_other_brokers() || partition.leader == here.config.node_id)
    return LeaderLocation::kThisBroker;
  return partition.leader >= 0 ? LeaderLocation::kOtherBroker : LeaderLocation::kNowhere;
}

}  // namespace pelton::broker
