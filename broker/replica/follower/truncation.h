// Truncation finds where a follower's log has to be cut to match its leader's, cuts it, and reports that
// (docs/design/follower.md#errors).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/replica/partition/partition.h"
#include "proto/messages/fetch.h"

namespace pelton::broker {

class FollowerShard;

class Truncation {
 public:
  struct Cut {
    int64_t offset = 0;
    std::string_view reason;
    bool restart = false;  // The log continues empty at the offset.
    // The leader's log starts at this offset, inside the batch at which the local log restarts.
    int64_t min_fetch_offset = 0;
  };

  Truncation(FollowerShard& shard, Partition& partition) : shard_(shard), partition_(partition) {}

  // The row has a diverging epoch, or else `records` are its batches. The cut is empty if they continue the log.
  [[nodiscard]] Result<std::optional<Cut>, proto::ErrorCode> find(const proto::FetchResponse::PartitionData& row,
                                                                  Bytes records) const;
  // The log must have no unwritten batches. Returns whether this leader has caused the same cut before.
  Result<bool, proto::ErrorCode> begin(const Cut& cut);
  void on_new_leader() { last_offset_ = -1; }

 private:
  FollowerShard& shard_;
  Partition& partition_;
  int64_t last_offset_ = -1;
};

}  // namespace pelton::broker
