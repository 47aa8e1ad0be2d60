// The rules of the probes /caught-up and /can-stop. They use the metadata, and what the brokers report of their copies.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker::status {

using ReplicasByBroker = std::map<int32_t, std::vector<ReplicaKey>>;

struct RestartVerdict {
  std::string obstacle;  // It gives the reason for a failure, and is empty after a success.
  // The verdict assumes that these replicas count as copies. Those of one topic are adjacent.
  ReplicasByBroker assumed_copies;
};

// `uncounted` has the replicas that are known not to count as copies (copy_rule.h), sorted for each broker.
// `unable` has the brokers that cannot report on their copies. Both functions visit every partition, so they belong on
// a worker thread.
RestartVerdict judge_caught_up(const CatalogSnapshot& catalog, int32_t self, const ReplicasByBroker& uncounted,
                               const std::set<int32_t>& unable = {});
RestartVerdict judge_can_stop(const CatalogSnapshot& catalog, int32_t self, const ReplicasByBroker& uncounted,
                              const std::set<int32_t>& unable = {});

}  // namespace pelton::broker::status
