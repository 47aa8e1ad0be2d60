// The scans of whole segments that the log commands share. They change no file.
#pragma once

#include <cstdint>
#include <optional>

#include "storage/segment/batch_scanner.h"
#include "tools/cli/log/log_segment_bytes.h"

namespace pelton::cli::logs {

using storage::BatchScan;
using storage::EpochRuns;
using storage::HeaderFix;
using storage::Hole;
using storage::SegmentLimits;

// It also decodes the records, and makes BatchScan::foreign a whole sentence.
Outcome<BatchScan> scan_segment(SegmentBytes& bytes, const SegmentLimits& limits);

// Calls visit(header, position) for each batch of a segment without holes. The view of a control batch has its record.
template <class Visit>
Outcome<> for_each_header(SegmentBytes& bytes, Visit visit) {
  uint64_t position = 0;
  while (const std::optional<proto::BatchView> header = bytes.header(position)) {
    const size_t size = header->size();
    const Bytes batch = header->control() ? bytes.read(position, size) : header->bytes();
    if (batch.size() < proto::kBatchHeaderSize) break;
    visit(proto::BatchView(batch), position);
    position += size;
  }
  return bytes.status();
}

}  // namespace pelton::cli::logs
