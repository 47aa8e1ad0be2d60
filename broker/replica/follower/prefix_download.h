// Finds a remote segment after which a log can continue, and downloads its leader epochs and producer state.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "broker/replica/partition/partition.h"
#include "broker/replica/remote/remote_tier.h"
#include "storage/log/files/remote_prefix.h"
#include "storage/remote/remote_segment.h"

namespace pelton::broker {

// Returns the segment that holds `offset` in the latest epoch up to `max_epoch`, or null if none is known yet. If that
// is not the leader's history, the next fetch reports a divergence.
const storage::RemoteSegment* find_rebuild_segment(RemoteTier& tier, const Partition& partition, int32_t max_epoch,
                                                   int64_t offset);

// Returns the last segment of the newest history, or null if no remote record is left. The metadata must be current.
const storage::RemoteSegment* last_remote_segment(RemoteTier& tier, Partition& partition);

using PrefixCallback = std::function<void(std::optional<storage::RemotePrefix>, bool object_is_missing)>;

// `done` gets nothing after an error, which has then been reported. The partition need not outlive the call.
// A missing object counts as lost only if `missed_before`, and if a new replay of the metadata shows no deletion.
void download_prefix(RemoteTier& tier, Partition& partition, const storage::RemoteSegment& segment,
                     int64_t leader_log_start, bool missed_before, PrefixCallback done);

// Works like download_prefix() for a replica that has no leader to follow, and also finds its log start. If the right
// store has lost the segment's indexes, the prefix comes without producer state.
void recover_prefix(RemoteTier& tier, Partition& partition, const storage::RemoteSegment& last,
                    std::function<void(std::optional<storage::RemotePrefix>)> done);

}  // namespace pelton::broker
