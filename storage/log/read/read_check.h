// Checks what is read from the disk for a client, before the client gets it (docs/design/verifier.md#reads).
//
// A file thread loads a range and scans it with the verifier's rules. The segment remembers the result in its
// CheckedRuns, so later reads are zero-copy for as long as the range stays in the page cache.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "storage/log/core/log.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

struct CheckedBatch {
  BatchPlace place;
  ScanCursor end;  // The bytes are intact up to here. It may lie beyond the end of the segment.
};

// Does what Segment::locate() does in the segment with this index, and makes sure that the batch is intact. The same
// holds for `max_bytes` from its start, except that damage or a limit on the size of a check may end them earlier. The
// caller may already know the batch's place.
//
// It is a lookup (cold_read.h). It reports all damage that it meets, and fails with EBADMSG or EIO if `offset` lies in
// damaged bytes.
Result<std::optional<CheckedBatch>> locate_checked(Log::Parts& log, size_t index, int64_t offset, uint64_t max_bytes,
                                                   std::optional<BatchPlace> known = std::nullopt);

}  // namespace pelton::storage
