#include "tools/cli/log/log_scan.h"

#include <fmt/format.h>

namespace pelton::cli::logs {

Outcome<BatchScan> scan_segment(SegmentBytes& bytes, const SegmentLimits& limits) {
  BatchScan scan = storage::scan_batches(bytes, limits, {.decode_records = true});
  if (!bytes.status()) return std::unexpected(bytes.status().error());
  if (scan.position < bytes.size() && scan.foreign.empty()) {
    return std::unexpected(fmt::format("the segment at offset {} is damaged in more than {} places", limits.base_offset,
                                       storage::kMaxScanFindings));
  }
  if (!scan.foreign.empty()) {
    scan.foreign = fmt::format("the batch at position {} is intact, but has {}", scan.position, scan.foreign);
  }
  return scan;
}

}  // namespace pelton::cli::logs
