#include "tools/cli/rules/replica_locations.h"

namespace pelton::cli {

ReplicaLocations::ReplicaLocations(const ClusterState& cluster) {
  for (const auto& [id, broker] : cluster.brokers) {
    for (const client::LogDirDescription& directory : broker.log_dirs) {
      for (const client::StoredReplica& replica : directory.replicas) {
        Location& location = locations_[replica.partition][id];
        (replica.future ? location.future_path : location.path) = directory.path;
        (replica.future ? location.future_bytes : location.bytes) = bounded_size(replica.bytes);
      }
    }
  }
}

ReplicaLocations::Location ReplicaLocations::of(const client::TopicPartition& partition, int32_t broker) const {
  auto found = locations_.find(partition);
  return found != locations_.end() && found->second.contains(broker) ? found->second.at(broker) : Location();
}

}  // namespace pelton::cli
