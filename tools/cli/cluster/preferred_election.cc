#include "tools/cli/cluster/preferred_election.h"

#include <vector>

#include "tools/cli/cluster/move_plan.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {

Expected<client::PartitionErrors> elect_preferred(client::Admin& admin, const ClusterState& cluster,
                                                  const PartitionList& partitions) {
  client::PartitionErrors errors;
  std::vector<client::TopicPartition> batch;
  for (const PartitionState* partition : partitions) {
    // The controller would elect a dead broker until its session expires.
    if (Error down = check_up(cluster, partition->replicas.front())) {
      errors[partition->id] = down;
    } else {
      batch.push_back(partition->id);
    }
    if (batch.size() < kPartitionsPerRequest && partition != partitions.back()) continue;
    auto result = admin.elect_leaders(client::ElectionType::kPreferred, batch);
    if (!result) return explain_denial(result.error(), "Alter on the cluster");
    errors.merge(*result);
    batch.clear();
  }
  std::erase_if(errors, [](const auto& entry) { return has_code(entry.second, proto::ErrorCode::kElectionNotNeeded); });
  return errors;
}

}  // namespace pelton::cli
