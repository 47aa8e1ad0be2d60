// The state of one tiered replica, for monitoring.
#pragma once

#include <cstdint>
#include <string>

namespace pelton::broker {

struct TieringStatus {
  // These two count every finished copy in the store, including duplicates.
  uint64_t remote_bytes = 0;
  uint64_t remote_segments = 0;
  // These two count the closed segments that a leader has not uploaded, as of its last round or upload.
  uint64_t copy_lag_bytes = 0;
  uint64_t copy_lag_segments = 0;
  int64_t local_start_offset = 0;
  std::string last_error;  // It stays until the failed activity succeeds, or for 1 minute after a failed read.
  int64_t last_error_ms = 0;
};

}  // namespace pelton::broker
