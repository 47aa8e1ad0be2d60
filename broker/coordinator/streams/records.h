// Encodes the records of streams groups in Apache Kafka's formats.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/coordinator/modern/records.h"
#include "broker/coordinator/streams/group.h"

namespace pelton::broker::streams_group {

using coordinator::RecordBuffer;
using CommonRecords = modern::CommonRecords<Traits>;

void add_group_metadata(RecordBuffer& out, std::string_view group_id, const GroupMetadata& metadata);
void add_topology(RecordBuffer& out, std::string_view group_id, const Topology& topology);
void add_member_metadata(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                         const MemberMetadata& metadata);
void add_current_assignment(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                            const CurrentAssignment& current);

}  // namespace pelton::broker::streams_group
