// Checkpoint lines of a shard's partitions, as the three checkpoint files of the data directory hold them.
#pragma once

#include <vector>

#include "broker/replica/partition/partition_set.h"
#include "storage/dir/log_dir.h"

namespace pelton::broker {

// The metadata names the directory of a joining copy, so only this caught-up time tells a startup that it is partial.
inline constexpr int64_t kJoiningMark = 2;

storage::PartitionCheckpoint checkpoint_of(Partition& partition);
std::vector<storage::PartitionCheckpoint> checkpoints_of(PartitionSet& partitions);

}  // namespace pelton::broker
