// Finds the cluster metadata that Pelton can replay but cannot honor.
//
// These are pure functions of the replayed state.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/core/metadata/quorum_state.h"
#include "broker/core/metadata/replay.h"
#include "reactor/base/bytes.h"

namespace pelton::broker {

// Serving a directory with this state would destroy data or split a cluster.
struct UnsupportedState {
  enum class Kind : uint8_t { kCluster, kTieredStorage, kZooKeeperMigration, kNewerFeature };

  Kind kind;
  std::string evidence;
};

// Returns at most one entry for each kind. `leader_change` is the value of the last LeaderChangeMessage, or empty.
std::vector<UnsupportedState> find_unsupported_state(const CatalogReplay& state, int32_t node_id,
                                                     const QuorumState& quorum, Bytes leader_change);

// Returns the ids of the controllers, from the first of the three sources that has any.
std::vector<int32_t> quorum_voters(const CatalogReplay& state, const QuorumState& quorum, Bytes leader_change);
bool enables_remote_storage(const ConfigTexts& topic_config);

// Returns a warning for each kind of security record that is stored but has no effect.
std::vector<std::string> unenforced_record_warnings(const CatalogReplay& state);

// Returns the controllers that forget the eligible leader replicas of a partition when one of its replicas is assigned
// to a directory. Apache Kafka does that before 4.3.
std::vector<int32_t> unsafe_controllers(const CatalogReplay& state);

}  // namespace pelton::broker
