// Finds the valid batches of a segment, and the least that has to be dropped between them. It changes no file.
//
// Recovery, the broker's verifier and `pelton-cli log` all use this scan, so they agree on what is damaged. It blocks,
// and runs on any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/format/epoch_runs.h"
#include "storage/format/leader_epochs.h"
#include "storage/segment/segment_window.h"

namespace pelton::storage {

inline constexpr size_t kMaxScanFindings = 100'000;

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
  int64_t end_offset = 0;
  std::string field;
};

struct SegmentLimits {
  int64_t base_offset = 0;
  int64_t end_offset = INT64_MAX;  // This is the base offset of the next segment.
  int64_t expected_end = -1;       // The last batch should end here.
  // This is the partition's leader epoch checkpoint, if that is known to be up to date.
  const LeaderEpochs* epochs = nullptr;
};

// The state of a scan between two batches.
struct ScanCursor {
  uint64_t position = 0;
  int64_t next_offset = 0;
  int32_t epoch = proto::kNoPartitionLeaderEpoch;
};

struct ScanOptions {
  std::optional<ScanCursor> from;
  uint64_t pause_at = UINT64_MAX;  // The scan ends with the first valid batch that reaches this position.
  // The scan ends before the first invalid batch and reports neither holes nor fixes. It ignores leader epochs.
  bool only_valid_prefix = false;
  bool decode_records = false;
};

struct BatchScan {
  std::vector<Hole> holes;
  std::vector<HeaderFix> fixes;
  int64_t next_offset = 0;                         // This is the offset after the last valid batch, or the base offset.
  uint64_t position = 0;                           // The scan has ended here.
  int32_t epoch = proto::kNoPartitionLeaderEpoch;  // This is the leader epoch of the last valid batch that has one.
  int64_t records = 0;
  EpochRuns epochs;
  // If this is not empty, the scan has ended at an intact batch with this format, which Pelton cannot read.
  std::string foreign;
};

// Returns the size of the batch at `position` if its length, magic and CRC are valid.
std::optional<size_t> intact_size(SegmentWindow& bytes, uint64_t position);
// Explains why intact_size() finds no batch at `position`.
std::string describe_damage(SegmentWindow& bytes, uint64_t position);
// Returns the position of the next intact batch after the damage at `position`, or the size of the segment. The batch
// has offsets from `min_offset` up to `end_offset`.
//
// A record's value can contain a batch, so the bytes are searched only if the damaged header leads nowhere. A batch
// that the search finds must also be followed by another header or the end of the file.
uint64_t skip_damage(SegmentWindow& bytes, uint64_t position, int64_t min_offset, int64_t end_offset);

// Returns whether only zeros follow. With log.preallocate, a crash of Apache Kafka can undo the trimming of a segment.
bool is_padding(SegmentWindow& bytes, uint64_t position);

// Describes a message at `position` that may be intact and whose format is not v2, or returns an empty string. The
// checksum of a future format is unknown, so its offset and length only have to be plausible.
std::string other_format(SegmentWindow& bytes, uint64_t position, int64_t min_offset);

// The scan also ends after a read error, and when it has more than kMaxScanFindings holes and fixes.
BatchScan scan_batches(SegmentWindow& bytes, const SegmentLimits& limits, const ScanOptions& options = {});

}  // namespace pelton::storage
