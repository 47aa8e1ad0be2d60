// DeletionRules decides which remote segments may be deleted.
//
// The metadata topic does not fence a deposed leader, so each rule has to hold even if another broker leads by now.
#pragma once

#include <cstdint>
#include <limits>

#include "storage/remote/remote_segments.h"

namespace pelton::broker {

struct DeletionRules {
  // Returns the first finished segment that may be deleted, or null.
  [[nodiscard]] const storage::RemoteSegment* first_finished() const;
  [[nodiscard]] bool allow(const storage::RemoteSegment& segment) const;

  const storage::RemoteSegments& segments;
  storage::EpochHistory history;
  int32_t leader_epoch = std::numeric_limits<int32_t>::max();
  // This log start is durable here, and the in-sync followers have reported it in this leader epoch.
  int64_t confirmed_start = 0;
  bool everything = false;  // The topic is deleted, or has disabled tiering.
};

}  // namespace pelton::broker
