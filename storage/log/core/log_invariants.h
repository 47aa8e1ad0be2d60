// Checks the invariants of ARCHITECTURE.md that concern one log, at every change of its offsets. SegmentAccess::begin()
// checks the exclusions.
#pragma once

#include "storage/log/core/log.h"

namespace pelton::storage {

// Call it when the log is complete. It does nothing unless a test observes invariants (reactor/base/invariant.h).
void watch_invariants(Log::Parts& log);

}  // namespace pelton::storage
