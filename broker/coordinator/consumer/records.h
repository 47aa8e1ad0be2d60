// Builds the records of consumer groups in the formats of Apache Kafka.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/coordinator/consumer/group.h"
#include "broker/coordinator/modern/records.h"

namespace pelton::broker::consumer_group {

using coordinator::RecordBuffer;
using CommonRecords = modern::CommonRecords<Traits>;

void add_group_epoch(RecordBuffer& out, std::string_view group_id, int32_t epoch, int64_t metadata_hash);
void add_member_metadata(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                         const MemberMetadata& metadata);
void add_current_assignment(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                            const CurrentAssignment& current);
void add_regex(RecordBuffer& out, std::string_view group_id, std::string_view regex, const ResolvedRegex& resolved);

void add_regex_tombstone(RecordBuffer& out, std::string_view group_id, std::string_view regex);
void add_legacy_metadata_tombstone(RecordBuffer& out, std::string_view group_id);

}  // namespace pelton::broker::consumer_group
