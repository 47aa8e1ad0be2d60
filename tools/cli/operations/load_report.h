// The load of a cluster, as the command cluster load and the console show it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"
#include "tools/cli/base/format.h"
#include "tools/cli/rules/broker_load.h"
#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli {

// Both sizes describe the file system of a log directory, so they include other files.
struct DiskUse {
  uint64_t used = 0;
  uint64_t free = 0;
};

struct LoadReport {
  ClusterState cluster;
  BrokerLoads brokers;  // It has an entry for each broker of the cluster.
  // Each list has the top 10 partitions, starting with the highest value. Idle or empty ones are omitted.
  std::vector<PartitionState> busiest;
  std::vector<PartitionState> largest;
};

Expected<LoadReport> read_load(client::Admin& admin, std::chrono::seconds sample);
// Returns nothing if the broker does not report the space.
std::optional<DiskUse> disk_use(const client::LogDirDescription& directory);

// An unknown number is null, as are the rates of a broker that is down.
JsonObject broker_load_json(const LoadReport& report, int32_t broker);
JsonObject disk_use_json(const client::LogDirDescription& directory);
JsonObject partition_load_json(const PartitionState& partition);

}  // namespace pelton::cli
