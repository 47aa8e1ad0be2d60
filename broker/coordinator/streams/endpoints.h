// The partitions that each member of a streams group serves, with which the instances route interactive queries.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "broker/coordinator/streams/group.h"
#include "broker/core/metadata/snapshot.h"
#include "proto/messages/streams_group_heartbeat.h"
#include "proto/wire/arena.h"

namespace pelton::broker::streams_group {

// The views point into the catalog and into the task set.
struct InputPartitions {
  const TopicInfo* topic;
  std::span<const int32_t> partitions;
};
// Returns the existing partitions that the tasks read.
std::vector<InputPartitions> inputs_of(const TaskSet& tasks, const Topology& topology, const CatalogSnapshot& catalog);

// The responses of all members share one immutable list, which may be released on any shard.
struct EndpointList {
  proto::Arena arena{SIZE_MAX};
  std::span<proto::StreamsGroupHeartbeatResponse::EndpointToPartitions> entries;
};
// Returns one entry for each member that has an endpoint, or null if the list is too large for a response.
std::shared_ptr<const EndpointList> list_endpoints(const Group& group, const CatalogSnapshot& catalog);

}  // namespace pelton::broker::streams_group
