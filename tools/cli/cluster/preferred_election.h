// Elects the preferred leaders of partitions.
#pragma once

#include "pelton/admin.h"
#include "tools/cli/operations/cluster_format.h"

namespace pelton::cli {

// Returns the partitions whose election has failed.
client::Expected<client::PartitionErrors> elect_preferred(client::Admin& admin, const ClusterState& cluster,
                                                          const PartitionList& partitions);

}  // namespace pelton::cli
