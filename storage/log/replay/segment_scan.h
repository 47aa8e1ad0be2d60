// Scans of whole segments, for recovery.
//
// Owner shard: the log's. Blocking; start-up only.
#pragma once

#include <optional>

#include "storage/log/core/log_parts.h"

namespace pelton::storage {

enum class ScanFor {
  kIndexes,
  kEverything,  // producer state, transaction index and leader epochs too
};

// Fills the segment's indexes again from its batches, without those that inspect_log() has found damaged.
// With `from`, it reads only the batches after that point.
Status scan_segment(Log::Parts& parts, Segment& segment, ScanFor what, const ResumePoint* from = nullptr);

// Whether the last entries of both indexes point at what is there, and no batch is newer than the time index knows.
bool indexes_sound(FileSystem& files, Segment& segment);

Status take_epochs_from_headers(Log::Parts& parts, Segment& segment, uint64_t from = 0);

// Rebuilds the leader epochs of a loaded log from all batch headers if its last two batches contradict them. Followers
// that are in sync would otherwise be made to truncate. One batch is not enough, because no CRC covers its epoch.
Status correct_leader_epochs(Log::Parts& parts);

// Returns whether the first local batch precedes `entry`, and has a leader epoch that could be listed before it.
bool has_batch_before(Log::Parts& parts, const LeaderEpochEntry& entry);

// Returns the offsets of the log's last batch if the batch before it is listed with another leader epoch.
std::optional<OffsetRange> last_batch_of_own_epoch(Log::Parts& parts);

}  // namespace pelton::storage
