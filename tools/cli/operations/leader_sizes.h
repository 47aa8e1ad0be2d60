// Reads the sizes that retention.bytes limits, which include a tiered partition's remote segments.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "pelton/admin.h"

namespace pelton::cli {

using PartitionsByLeader = std::map<int32_t, std::vector<client::TopicPartition>>;
using ReplicaSizes = std::map<client::TopicPartition, client::TieredReplica>;

inline client::Expected<ReplicaSizes> read_leader_sizes(client::Admin& admin, const PartitionsByLeader& by_leader) {
  ReplicaSizes sizes;
  for (const auto& [leader, partitions] : by_leader) {
    auto reported = admin.describe_tiering(leader, partitions);
    if (!reported) return reported.error();
    sizes.merge(*reported);
  }
  return sizes;
}

inline int64_t stored_bytes(const client::TieredReplica& size) {
  return std::max(size.local_bytes, size.remote_bytes + std::max<int64_t>(size.local_only_bytes, 0));
}

}  // namespace pelton::cli
