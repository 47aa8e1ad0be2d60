// A partition between its records and the state: what a PartitionRecord says, what a PartitionChangeRecord
// changes, and the record that says the state again in a snapshot.
#pragma once

#include <cstdint>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::proto {
struct PartitionChangeRecord;
struct PartitionRecord;
}  // namespace pelton::proto

namespace pelton::broker {

// `node_id` selects the replica whose log directory becomes PartitionInfo::directory.
PartitionInfo partition_of(const proto::PartitionRecord& record, int32_t node_id);
void change_partition(PartitionInfo& partition, const proto::PartitionChangeRecord& change, int32_t node_id);
bool has_eligible_replicas(const PartitionInfo& partition);
// Forgets eligible leader replicas (ClearElrRecord).
void clear_eligible_replicas(PartitionInfo& partition, int32_t node_id);

// Adds the record that makes the partition as it is.
void add_partition_record(const TopicInfo& topic, const PartitionInfo& partition, int16_t version,
                          MetadataRecords& records);

}  // namespace pelton::broker
