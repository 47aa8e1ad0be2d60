// A topology applied to the topics of one catalog: the partition counts of its internal topics and its numbers of
// tasks.
//
// It is immutable. Its views point into the topology, which it keeps alive.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/coordinator/streams/topology.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::streams_group {

// The values are sent to clients.
enum class StatusCode : int8_t {
  kStaleTopology = 0,
  kMissingSourceTopics = 1,
  kIncorrectlyPartitionedTopics = 2,
  kMissingInternalTopics = 3,
  kShutdownApplication = 4,
  kAssignmentDelayed = 5,
  kMissingClientTags = 6,
};

// A condition that a successful heartbeat reports.
struct MemberStatus {
  StatusCode code;
  std::string detail;
};

struct ConfiguredTopology {
  // Tasks are assigned only if the topology is ready.
  bool is_ready() const { return !problem; }

  std::shared_ptr<const Topology> topology;
  int64_t metadata_hash = 0;
  std::optional<MemberStatus> problem;
  // These are empty if the problem is not that internal topics are missing.
  PartitionCounts internal_partitions;
  PartitionCounts task_counts;                // The keys are subtopology ids.
  std::vector<InternalTopic> missing_topics;  // These have their final partition counts.
};

// `metadata_hash` is the hash of the topology's required topics in this catalog.
std::shared_ptr<const ConfiguredTopology> configure(std::shared_ptr<const Topology> topology,
                                                    const CatalogSnapshot& catalog, int64_t metadata_hash);

}  // namespace pelton::broker::streams_group
