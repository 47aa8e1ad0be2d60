// The tier marker is a file in a partition directory whose log may start before its oldest segment.
//
// It is durable before local retention deletes a segment, so a load needs neither the topic's configuration nor a
// checkpoint to keep the log start. It also holds the leader epochs that recovery cannot find in local batches. The
// first line has the two offsets, and a leader epoch checkpoint follows. Apache Kafka ignores the file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/format/leader_epochs.h"

namespace pelton::storage {

// The local start reveals a lost oldest segment. That check does not apply after Apache Kafka has used the directory,
// because it deletes uploaded segments without updating the file.
struct TierMarker {
  int64_t log_start_offset = 0;            // It is a lower bound.
  int64_t local_start_offset = INT64_MAX;  // Pelton has deleted no segment from here on.
  LeaderEpochs epochs;

  // Keeps the epochs of `history` from the log start up to `local_start`.
  static TierMarker of(int64_t log_start, int64_t local_start, LeaderEpochs history);
  [[nodiscard]] std::string text() const;
  // Adds what leader-epoch-checkpoint lists below `local_start`. Apache Kafka may have continued the log.
  void update(const LeaderEpochs& listed, int64_t local_start);
  // Returns the marker's epochs, followed by those that `local` has from `local_start` on.
  [[nodiscard]] LeaderEpochs followed_by(LeaderEpochs local, int64_t local_start) const;
};

// These block. A damaged marker has the default values.
Result<std::optional<TierMarker>> read_tier_marker(FileSystem& files, const std::string& directory);
// The marker and its guard are durable on return.
Status save_tier_marker(FileSystem& files, const std::string& directory, const TierMarker& marker);
Status remove_tier_marker(FileSystem& files, const std::string& directory);

}  // namespace pelton::storage
