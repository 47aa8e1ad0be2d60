// Finds the valid batches of a segment, and the least that has to be dropped between them. It changes no file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/format/leader_epochs.h"
#include "tools/cli/log/log_epochs.h"
#include "tools/cli/log/log_segment_bytes.h"

namespace pelton::cli::logs {

// Bytes that are not valid batches, and the offsets that no valid batch has because of that. Either may be empty.
struct Hole {
  uint64_t begin = 0;
  uint64_t end = 0;
  int64_t first_offset = 0;
  int64_t end_offset = 0;
  std::optional<int64_t> records;  // It is set if the batch headers are readable.
  std::string reason;
  bool undecodable = false;  // It begins with a batch whose CRC is valid, which recovery does not truncate.
};

// A correction of a header field that the CRC does not cover.
struct HeaderFix {
  Edit edit;
  int64_t offset = 0;
  std::string field;
};

struct SegmentLimits {
  int64_t base_offset = 0;
  int64_t end_offset = INT64_MAX;  // This is the base offset of the next segment.
  int64_t expected_end = -1;       // The last batch should end here.
  // This is the partition's leader epoch checkpoint, if that is known to be up to date.
  const storage::LeaderEpochs* epochs = nullptr;
};

struct SegmentScan {
  std::vector<Hole> holes;
  std::vector<HeaderFix> fixes;
  int64_t next_offset = 0;  // This is the offset after the last valid batch, or the base offset.
  int64_t records = 0;
  EpochRuns epochs;
  bool compacted = false;  // Offsets are missing within or between valid batches.
  // If this is not empty, the scan has ended at an intact batch that Pelton cannot read.
  std::string foreign;
};

// Returns the size of the batch at `position` if its length, magic and CRC are valid.
std::optional<size_t> intact_size(SegmentBytes& bytes, uint64_t position);
// Explains why intact_size() finds no batch at `position`.
std::string describe_damage(SegmentBytes& bytes, uint64_t position);
// Returns the position of the next intact batch after the damage at `position`, or the size of the segment. The batch
// has offsets from `min_offset` up to `end_offset`.
uint64_t skip_damage(SegmentBytes& bytes, uint64_t position, int64_t min_offset, int64_t end_offset);

Outcome<SegmentScan> scan_segment(SegmentBytes& bytes, const SegmentLimits& limits);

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
