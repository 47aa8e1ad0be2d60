// What a broker reports about its copy of a partition, whether or not the partition has a leader.
#pragma once

#include <cstdint>

#include "storage/file/log_types.h"

namespace pelton::broker {

// The values are those of the field CopyState of OffsetForLeaderEpoch.
enum class CopyState : int8_t {
  kUnknown = 0,  // The broker does not report its copies.
  kElectable = 1,
  kWithdrawn = 2,  // The copy is verified, but the metadata does not name its directory at present.
  kUnverified = 3,
  kMissing = 4,
  kDamaged = 5,  // The log does not load.
  kOffline = 6,
  kBusy = 7,  // The query has failed or has come too early, and can be repeated.
};

struct LogEnd {
  int32_t epoch = -1;  // This is the leader epoch of the last batch, or -1 if that is unknown.
  int64_t offset = -1;

  [[nodiscard]] bool is_ahead_of(const LogEnd& other) const {
    return epoch != other.epoch && epoch >= 0 && other.epoch >= 0 ? epoch > other.epoch : offset > other.offset;
  }
};

struct CopyReport {
  CopyState state = CopyState::kBusy;
  LogEnd end;
  // In state kUnknown, this is set only if the copy continues the log of the broker that has sent the query.
  int64_t high_watermark = -1;
  storage::EpochEnd common;  // In this copy, the last epoch of the querying broker ends here.
  bool intact = false;       // The log is open and has no known gaps or damage.
  bool has_damage = false;   // Some of its stored batches are known to be bad.
  bool has_offline_directory = false;
  // This copy in state kUnknown has committed later records, and has diverged or starts after the other log's end.
  bool supersedes = false;

  // Returns whether the broker certainly has no record of the partition.
  [[nodiscard]] bool has_nothing() const {
    const bool empty = state == CopyState::kMissing || (state == CopyState::kUnverified && end.offset == 0);
    return empty && !has_offline_directory;
  }
};

}  // namespace pelton::broker
