// Encodes the records of streams groups in Apache Kafka's formats.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/coordinator/streams/group.h"

namespace pelton::broker::streams_group {

using coordinator::RecordBuffer;

void add_group_metadata(RecordBuffer& out, std::string_view group_id, const GroupMetadata& metadata);
void add_topology(RecordBuffer& out, std::string_view group_id, const Topology& topology);
void add_target_epoch(RecordBuffer& out, std::string_view group_id, int32_t epoch, int64_t timestamp_ms);
void add_member_metadata(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                         const MemberMetadata& metadata);
void add_member_target(RecordBuffer& out, std::string_view group_id, std::string_view member_id, const Tasks& target);
void add_current_assignment(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                            const CurrentAssignment& current);
void add_member_tombstones(RecordBuffer& out, std::string_view group_id, std::string_view member_id);
void add_group_tombstones(RecordBuffer& out, const Group& group);

}  // namespace pelton::broker::streams_group
