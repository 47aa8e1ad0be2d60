// AssignmentChannel records in the cluster metadata which log directory holds a replica. One shard owns it.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "broker/replica/partition/replica_key.h"

namespace pelton::broker {

struct BrokerShard;

struct DirectoryAssignment {
  Uuid directory;
  ReplicaKey replica;

  friend auto operator<=>(const DirectoryAssignment&, const DirectoryAssignment&) = default;
};

class AssignmentChannel {
 public:
  // In a cluster the channel sends AssignReplicasToDirs, and on a single node it writes the catalog.
  static std::unique_ptr<AssignmentChannel> create(BrokerShard& here);

  virtual ~AssignmentChannel() = default;
  // Makes one attempt at a time. `done` runs later on this shard, and only the catalog shows what has succeeded.
  virtual void send(std::vector<DirectoryAssignment> assignments, std::function<void()> done) = 0;
};

}  // namespace pelton::broker
