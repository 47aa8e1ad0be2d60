// Sums the sizes and the write rates of partitions for each broker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

struct BrokerLoad {
  size_t replicas = 0;
  size_t leaders = 0;
  uint64_t bytes = 0;
  uint64_t leader_rate = 0;  // Both rates are in bytes per second.
  uint64_t follower_rate = 0;

  [[nodiscard]] uint64_t write_rate() const { return leader_rate + follower_rate; }
};
using BrokerLoads = std::map<int32_t, BrokerLoad>;

// Each replica counts with the size and the write rate of its partition.
void add_load(BrokerLoads& loads, const PartitionState& partition, const BrokerIds& replicas, int32_t leader);

}  // namespace pelton::cli
