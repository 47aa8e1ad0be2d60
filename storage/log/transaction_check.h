// Replays batches into a producer state, and compares transaction indexes with the result. A wrong transaction index
// would show aborted records to consumers, and make compaction keep them instead of committed ones.
//
// Owner shard: the log's. The functions only read until they have a result, so they can run as lookups (cold_read.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "storage/log/log_parts.h"

namespace pelton::storage {

struct SnapshotChoice {
  ProducerState state;
  int64_t offset = -1;                // -1: there is no valid snapshot, and the state is empty.
  std::vector<std::string> unusable;  // The newer snapshot files that could not be decoded.
};

bool has_transactional_producer(const ProducerState& state);

// Reads the newest valid snapshot at or before `offset`. A read error is returned, not taken for damage.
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
// Applies the batches that begin at or after the state's end offset.
Result<SegmentAborts> replay_segment(FileSystem& files, Segment& segment, ProducerState& state);

// Makes the segment's transaction index hold exactly `entries`, and logs if that changes it.
Status repair_transaction_index(FileSystem& files, Segment& segment, const std::vector<AbortedTransaction>& entries);

// Opens the transaction index of the segment at `index`. If another process wrote it, compares it with all batch
// headers of the segment, once, and rebuilds it if it is wrong. A segment without the file is checked only if
// `even_without_file` is set and the log has a transactional producer.
Status check_transaction_index(Log::Parts& log, size_t index, bool even_without_file);

}  // namespace pelton::storage
