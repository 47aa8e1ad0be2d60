// The check of offsets in a leader's response. No CRC covers a base offset, and compaction leaves valid gaps, so only
// the neighbors of a batch show that its base offset is damaged. The function is pure, and runs on any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "reactor/base/bytes.h"

namespace pelton::storage {

// Returns the front of `records` that a follower may use, or nullopt if the offsets do not ascend. Not even the batches
// before the damage are usable then, because a fetch after them could skip the damaged batch.
//
// A last batch that follows a gap is left for the next response, unless it is the only one. The first batch may begin
// below `log_end`, unless the log has records and the second batch shows that the first belongs at `log_end`.
std::optional<Bytes> ordered_batches(Bytes records, int64_t log_end, bool log_is_empty = false);

// Returns whether a batch has a lower leader epoch than one before it, or than `last_epoch`. The epoch -1 is ignored.
bool epochs_descend(Bytes records, int32_t last_epoch);

}  // namespace pelton::storage
