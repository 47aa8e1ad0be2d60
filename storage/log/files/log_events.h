// The events of a log. See reactor/base/event_log.h.
#pragma once

#include <cstddef>
#include <span>

#include "storage/log/core/log_parts.h"
#include "storage/log/files/segment_renames.h"

namespace pelton::storage {

// Call it while the log still lists the deleted segments. `reasons` has an entry for each of them, from the first on.
void log_deleted_segments(const Log::Parts& log, std::span<const DeletionReason> reasons);

// Reports that recovery starts to read a segment from `position`, unless that is too little to cause a delay.
void log_segment_recovery(const Log::Parts& log, size_t index, uint64_t position);

}  // namespace pelton::storage
