// The steps with which a follower continues its log after a remote segment, when its leader has deleted the records
// that it needs next (docs/design/follower.md#tiered-topics).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "broker/replica/partition/partition.h"
#include "broker/replica/remote/remote_tier.h"
#include "storage/log/remote_prefix.h"
#include "storage/remote/remote_segment.h"

namespace pelton::broker {

// Returns the segment that holds `offset` in the latest epoch up to `max_epoch`, or null if none is known yet. If that
// is not the leader's history, the next fetch reports a divergence.
const storage::RemoteSegment* find_rebuild_segment(RemoteTier& tier, const Partition& partition, int32_t max_epoch,
                                                   int64_t offset);

// Returns the last segment of the newest history, or null if no remote record is left. The metadata must be current.
const storage::RemoteSegment* last_remote_segment(RemoteTier& tier, Partition& partition);

// A replica that has lost its records waits this long for the store, and then uses prefix_from_metadata().
inline constexpr uint64_t kAwaitStoreNs = 60'000'000'000;
// The result has no producer state, which is reported as an error.
storage::RemotePrefix prefix_from_metadata(RemoteTier& tier, Partition& partition, const storage::RemoteSegment& last);

// Returns the log start for a replica that has lost its own. It never passes a record that the store may still have.
int64_t remote_log_start(RemoteTier& tier, const Partition& partition, const storage::RemotePrefix& prefix);

using PrefixCallback = std::function<void(std::optional<storage::RemotePrefix>, bool object_is_missing)>;

// `done` gets nothing after an error, which has then been reported. The partition need not outlive the call.
// A follower may not have replayed a recent deletion, so a missing object counts as lost only if `missed_before`.
void download_prefix(RemoteTier& tier, Partition& partition, const storage::RemoteSegment& segment, bool missed_before,
                     PrefixCallback done);

}  // namespace pelton::broker
