// Builds the report on this broker's copy of a partition.
#pragma once

#include <cstdint>

#include "broker/core/metadata/snapshot.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/rules/reported_copy.h"

namespace pelton::broker {

struct BrokerShard;

LogEnd log_end_of(const storage::Log& log);
// Returns null if the shard's catalog does not have the partition.
const PartitionInfo* metadata_of(const BrokerShard& here, const Partition& partition);
// Describes a replicated partition. `epoch` selects CopyReport::common.
CopyReport report_copy(const BrokerShard& here, Partition& partition, int32_t epoch = -1);

}  // namespace pelton::broker
