// The states in which the controller lists a broker as an eligible leader replica that has no complete copy
// (docs/design/replicas.md#false-eligibility).
#pragma once

#include <cstdint>

#include "broker/core/metadata/snapshot.h"

namespace pelton::broker {

struct BrokerShard;
class Partition;

struct FalseEligibility {
  // The kinds from kLasting on need an operator.
  enum class Kind : uint8_t {
    kNone,
    kPassing,    // The broker has no replica, but a follower or a reassignment is about to end that.
    kRemovable,  // The broker has no replica, and the controller drops it at the next request of the leader.
    kLasting,    // The broker has no replica, but the controller keeps it until the partition has more of them.
    kBlocking,   // The partition has no leader, and every eligible broker is such a one.
    kEmptied,    // The controller has elected such a broker, and has then removed all other replicas.
  };

  Kind kind = Kind::kNone;
  int32_t broker = -1;
};

[[nodiscard]] FalseEligibility find_false_eligibility(const TopicInfo& topic, const PartitionInfo& info);
[[nodiscard]] FalseEligibility find_false_eligibility(const BrokerShard& here, const Partition& partition);
// Returns whether a reassignment is adding this broker.
[[nodiscard]] bool is_being_added(const PartitionInfo& info, int32_t broker);
// Returns whether the controller would take this broker's replica for complete.
[[nodiscard]] bool is_isr_or_eligible(const PartitionInfo& info, int32_t broker);
// Returns whether the partition has no leader, and only a replica that is marked as incomplete.
[[nodiscard]] bool has_only_incomplete_replica(const PartitionInfo& info);

}  // namespace pelton::broker
