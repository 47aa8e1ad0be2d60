// Builds the records of share groups in __consumer_offsets, in Apache Kafka's formats. The functions are pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/coordinator/modern/records.h"
#include "broker/coordinator/share_group/group.h"

namespace pelton::broker::share_group {

using coordinator::RecordBuffer;
using CommonRecords = modern::CommonRecords<Traits>;

void add_group_epoch(RecordBuffer& out, std::string_view group_id, int32_t epoch, int64_t metadata_hash);
void add_member_metadata(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                         const MemberMetadata& metadata);
void add_current_assignment(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                            const CurrentAssignment& current);
void add_state_partitions(RecordBuffer& out, std::string_view group_id, const StatePartitions& partitions);

}  // namespace pelton::broker::share_group
