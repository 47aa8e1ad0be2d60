// The guarantee of the consumer protocol (KIP-848): no partition has two owners.
//
// A member owns a partition from the response that assigns it until the member stops using it. Its lease is the
// earliest time at which the coordinator may remove it from the group. Two members may hold the same partition only if
// one of their leases has expired.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "tests/sim/record_id.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

class OwnershipModel {
 public:
  using Breach = std::function<void(const std::string&)>;

  OwnershipModel(World& world, Breach breach) : world_(world), breach_(std::move(breach)) {}

  // Replaces what the member holds.
  void holds(const std::string& member, const std::set<PartitionId>& partitions, uint64_t lease_end_ns);
  // Returns the member that holds the partition with a valid lease, or an empty string.
  std::string owner(const PartitionId& partition) const;
  // The coordinator has accepted a commit that was sent while `owner` owned the partition.
  void commit_accepted(const std::string& member, const std::string& owner);

 private:
  struct Holding {
    std::set<PartitionId> partitions;
    uint64_t lease_end_ns = 0;
  };

  World& world_;
  Breach breach_;
  std::map<std::string, Holding> members_;
  std::map<PartitionId, std::string> last_owners_;
};

}  // namespace pelton::sim
