// RemoteRebuild continues a follower's log after a remote segment, when its leader has deleted the records that it
// needs next (docs/design/follower.md#tiered-topics).
//
// It first tries the segment before the leader's local log start. If that fails, further attempts alternate between
// this segment and the last tiered one, because either may be damaged or end in another history than the leader's. With
// follower.fetch.last.tiered.offset.enable, an empty replica tries the last tiered segment first.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "broker/replica/follower/offset_requests.h"
#include "broker/replica/partition/partition.h"
#include "storage/log/files/remote_prefix.h"

namespace pelton::broker {

class FollowerShard;

class RemoteRebuild {
 public:
  RemoteRebuild(FollowerShard& shard, Partition& partition) : shard_(shard), partition_(partition) {}

  // Returns the offset that the leader has to name for the next attempt, or nothing if no remote segments are known.
  std::optional<OffsetQuery> begin_attempt(int64_t leader_log_start);
  // The leader's record at `offset` has at most `max_epoch`. `done` gets nothing after a failure, perhaps at once.
  void download(int64_t offset, int32_t max_epoch, std::function<void(std::optional<storage::RemotePrefix>)> done);
  void cancel_download() { wanted_.reset(); }
  // The log must have no unwritten batches. Returns false unless its replacement has begun.
  bool install(storage::RemotePrefix prefix);
  [[nodiscard]] bool is_repeated() const { return attempts_ > 1; }
  // Call it when a fetch succeeds, and for a new leader.
  void reset() { attempts_ = 0; }

 private:
  FollowerShard& shard_;
  Partition& partition_;
  int64_t leader_log_start_ = -1;
  uint32_t attempts_ = 0;
  bool missed_object_ = false;    // One of those attempts has not found its object.
  std::shared_ptr<bool> wanted_;  // A download holds it weakly.
};

}  // namespace pelton::broker
