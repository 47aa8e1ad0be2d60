// The state of this broker's membership in a cluster, for metrics and the status page.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/control/failover/failover_status.h"

namespace pelton::broker {

enum class MemberState : uint8_t {
  kStarting,      // The broker fetches the metadata and registers.
  kRecovering,    // It is registered, and loads its logs or waits to be unfenced for the first time.
  kRunning,       // It serves clients, even if the controller has fenced it again.
  kShuttingDown,  // It has asked the controller to move its leaderships away.
  kStopped,
};

// A controller as the active controller sees it.
struct VoterStatus {
  bool up = true;
  std::optional<int64_t> lag_records;  // It is unknown until the voter has fetched from the present leader.
};

struct MembershipStatus {
  MemberState state = MemberState::kStarting;
  bool fenced = true;  // This is what the published metadata shows.
  int64_t broker_epoch = -1;
  int32_t controller_id = -1;       // It is -1 while no active controller is known.
  int32_t controller_epoch = -1;    // It rises with each election, also if the same controller has restarted.
  int64_t applied_end = 0;          // Every shard has applied the metadata below this offset.
  int64_t fenced_end = 0;           // The broker has not been fenced in the metadata from this offset on.
  int64_t high_watermark = 0;       // This is the highest one that a controller has reported.
  uint64_t last_fetch_ns = 0;       // This is the loop's time of the last successful metadata fetch, or 0.
  uint64_t last_heartbeat_ns = 0;   // This is the loop's time of the last accepted heartbeat, or 0.
  uint64_t skipped_records = 0;     // It counts the metadata records that could not be applied.
  uint64_t copy_lag_ns = 0;         // See MetadataCopy::lag_ns().
  uint64_t unsafe_controllers = 0;  // It counts the controllers that forget eligible leader replicas.
  bool lacks_authorizer = false;    // This broker has an authorizer, and the active controller has none.
  bool had_metadata = true;         // At startup, the log directories may have had something of an earlier run.
  FailoverStatus failover;
  std::map<int32_t, VoterStatus> voters;  // It is empty while no active controller describes the quorum.
};

}  // namespace pelton::broker
