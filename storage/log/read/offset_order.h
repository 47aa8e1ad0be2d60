// The check for a read at an offset where no batch begins. A lookup skips a batch with damaged offsets or finds it in
// the wrong place, and the reader cannot tell either result from compaction. These functions are lookups (cold_read.h).
#pragma once

#include <cstdint>

#include "storage/log/core/log.h"

namespace pelton::storage {

// Fails with EBADMSG unless the offsets of the batches around `offset` ascend within their segments. A replicated log
// reports that damage.
Status check_order_around(Log::Parts& log, int64_t offset);

// Returns whether a consumer or a coordinator needs that check. Only a replicated log repairs itself, and once a survey
// has located the damage in a segment, the replica decides which readers wait.
bool needs_order_check(Log::Parts& log, int64_t offset);

}  // namespace pelton::storage
