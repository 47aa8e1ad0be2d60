// The checks that come first in a request for a partition's leader.
#pragma once

#include <cstdint>

#include "broker/core/common/leader_epoch.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {

// `partition` is null if this broker has no replica. `leader_epoch` is the client's, or -1 if it has sent none.
inline proto::ErrorCode check_replica(Partition* partition, int32_t leader_epoch = -1) {
  if (partition == nullptr) return proto::ErrorCode::kNotLeaderOrFollower;
  if (partition->log().failed()) return proto::ErrorCode::kKafkaStorageError;
  return check_leader_epoch(leader_epoch, partition->leader_epoch());
}

inline proto::ErrorCode check_leader(Partition* partition, int32_t leader_epoch = -1) {
  const proto::ErrorCode error = check_replica(partition, leader_epoch);
  if (error != proto::ErrorCode::kNone || partition->is_leader()) return error;
  return proto::ErrorCode::kNotLeaderOrFollower;
}

// Returns whether the reader is the partition's leader, which copies from this replica after an unclean election.
inline bool supplies_leader(const Partition& partition, int32_t reader) {
  return reader >= 0 && !partition.is_leader() && reader == partition.leader_id();
}

// Returns whether a leader must withhold its end offset. The previous leader may have reported any offset up to the
// start of this epoch (KIP-207).
inline bool is_end_uncertain(const Partition& leader) {
  return leader.is_replicated() && leader.high_watermark().offset < leader.replica()->isr_state()->epoch_start();
}

}  // namespace pelton::broker
