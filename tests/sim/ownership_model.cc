#include "tests/sim/ownership_model.h"

#include <fmt/format.h>

namespace pelton::sim {

void OwnershipModel::holds(const std::string& member, const std::set<PartitionId>& partitions, uint64_t lease_end_ns) {
  members_.erase(member);
  if (lease_end_ns <= world_.now_ns()) return;
  for (const PartitionId& partition : partitions) {
    if (std::string other = owner(partition); !other.empty()) {
      breach_(fmt::format("partition {} of topic {} has two owners, {} and {}", partition.index, partition.topic, other,
                          member));
    }
    std::string last = std::exchange(last_owners_[partition], member);
    if (!last.empty() && last != member) world_.count(Fault::kMovedPartition);
  }
  members_[member] = {.partitions = partitions, .lease_end_ns = lease_end_ns};
}

std::string OwnershipModel::owner(const PartitionId& partition) const {
  for (const auto& [member, holding] : members_) {
    if (holding.lease_end_ns > world_.now_ns() && holding.partitions.contains(partition)) return member;
  }
  return {};
}

void OwnershipModel::commit_accepted(const std::string& member, const std::string& owner) {
  if (owner.empty() || owner == member) return;
  breach_(fmt::format("{} has committed an offset of a partition that {} has taken over", member, owner));
}

}  // namespace pelton::sim
