// The load of a cluster, as the command cluster load and the console show it.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"
#include "tools/cli/base/format.h"
#include "tools/cli/rules/broker_load.h"
#include "tools/cli/rules/cluster_state.h"
#include "tools/cli/rules/disk_space.h"

namespace pelton::cli {

struct LoadReport {
  ClusterState cluster;
  BrokerLoads brokers;  // It has an entry for each broker of the cluster.
  // Each list has the top 10 partitions, starting with the highest value. Idle or empty ones are omitted.
  std::vector<PartitionState> busiest;
  std::vector<PartitionState> largest;
};

Expected<LoadReport> read_load(client::Admin& admin, std::chrono::seconds sample);

// An unknown number is null, as are the rates of a broker that is down.
JsonObject broker_load_json(const LoadReport& report, int32_t broker);
JsonObject disk_use_json(const client::LogDirDescription& directory);
JsonObject partition_load_json(const PartitionState& partition);

}  // namespace pelton::cli
