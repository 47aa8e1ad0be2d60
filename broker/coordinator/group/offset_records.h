// Builds the records of committed offsets as Apache Kafka 4.4 does: OffsetCommit value version 4, or version 1 if the
// commit has its own expiry time.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/coordinator/group/offset_store.h"
#include "broker/coordinator/runtime/record_buffer.h"

namespace pelton::broker::group {

using coordinator::RecordBuffer;

void add_offset_commit(RecordBuffer& records, std::string_view group_id, std::string_view topic, int32_t partition,
                       const CommittedOffset& offset);
void add_offset_tombstone(RecordBuffer& records, std::string_view group_id, std::string_view topic, int32_t partition);

}  // namespace pelton::broker::group
