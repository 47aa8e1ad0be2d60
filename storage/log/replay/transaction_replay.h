// Replays batches into a producer state, which gives the entries that a transaction index should have.
//
// A function that takes a log or a segment runs on the thread that owns it. The others run on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/log/core/log_parts.h"
#include "storage/segment/batch_scanner.h"

namespace pelton::storage {

struct SnapshotFile {
  std::string bytes;
  int64_t offset = -1;                // -1: there is no valid snapshot.
  std::vector<std::string> unusable;  // The newer snapshot files that could not be decoded.
};

struct SnapshotChoice {
  ProducerState state;
  int64_t offset = -1;  // -1: there is no valid snapshot, and the state is empty.
};

// Reads the newest valid snapshot at or before `offset`. A read error is returned, not taken for damage.
Result<SnapshotFile> read_newest_snapshot(Log::Parts& log, int64_t offset);
// Replays that snapshot into a temporary state, which need not keep producers without an open transaction.
Result<SnapshotChoice> newest_snapshot(Log::Parts& log, int64_t offset);

// Returns the reader's current header, or for a control batch the whole batch, which it reads into `buffer`.
Result<proto::BatchView> with_control_record(FileSystem& files, FileFd file, const HeaderReader& headers,
                                             std::vector<uint8_t>& buffer);

// The index entry of a transaction that `state` has just seen end.
AbortedTransaction abort_entry(const CompletedTransaction& completed, const ProducerState& state);

struct SegmentAborts {
  bool whole = false;  // The replay began with the segment's first batch.
  std::vector<AbortedTransaction> entries;
  // The offset and producer id of each marker that ended no transaction that the state knew of.
  std::vector<std::pair<int64_t, int64_t>> other_markers;
};

// Unless the replay was `exact`, a transaction may have begun before the first batch of it that the replay saw, or
// the replay may have seen only its marker.
bool index_agrees(const std::vector<AbortedTransaction>& indexed, const SegmentAborts& replayed, bool exact);

// Applies a batch that has a producer id.
void replay_batch(const proto::BatchView& batch, const LogPosition& place, ProducerState& state, SegmentAborts& aborts);
// Applies the batches between `position` and `end` that begin at or after the state's end offset. It advances
// `position`, so a call that has failed can be continued.
Status replay_headers(FileSystem& files, FileFd file, int64_t segment_base, uint64_t& position, uint64_t end,
                      ProducerState& state, SegmentAborts& aborts);
// Applies the batches that begin at or after the state's end offset.
Result<SegmentAborts> replay_segment(FileSystem& files, Segment& segment, ProducerState& state);

// A replay checks neither CRCs nor offsets, so only intact batches overrule an index that is well-formed. The exception
// is an empty or lost index on a single node, where no repair follows.
//
// A load that lacks a producer snapshot replays batch headers, and compares the transaction indexes with the result. It
// replaces an index with entries only if the segments that it has replayed before are intact too, because a transaction
// can span segments. The producer state itself comes from the unverified headers.
bool needs_intact_batches(const LogConfig& config, const std::vector<AbortedTransaction>& indexed);
// Returns the limits with which find_damaged_batch() checks the written batches of the segment at `index`.
SegmentLimits written_limits(const Log::Parts& log, size_t index);
// Reads `size` bytes, and returns the offset at which the intact batches end if a damaged one follows.
Result<std::optional<int64_t>> find_damaged_batch(FileSystem& files, FileFd file, uint64_t size,
                                                  const SegmentLimits& limits);

// Makes the segment's transaction index hold exactly `entries`, and logs if that changes it.
Status repair_transaction_index(FileSystem& files, Segment& segment, const std::vector<AbortedTransaction>& entries);

}  // namespace pelton::storage
