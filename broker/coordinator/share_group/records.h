// Builds the records of share groups in __consumer_offsets, in Apache Kafka's formats. The functions are pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/coordinator/share_group/group.h"

namespace pelton::broker::share_group {

using coordinator::RecordBuffer;

void add_group_epoch(RecordBuffer& out, std::string_view group_id, int32_t epoch, int64_t metadata_hash);
void add_target_epoch(RecordBuffer& out, std::string_view group_id, int32_t epoch, int64_t timestamp_ms);
void add_member_metadata(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                         const MemberMetadata& metadata);
// A null pointer is an empty target.
void add_member_target(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                       const assignor::Assignment* target);
void add_current_assignment(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                            const CurrentAssignment& current);
void add_state_partitions(RecordBuffer& out, std::string_view group_id, const StatePartitions& partitions);

void add_member_tombstones(RecordBuffer& out, std::string_view group_id, std::string_view member_id);
void add_group_tombstones(RecordBuffer& out, const Group& group);

}  // namespace pelton::broker::share_group
