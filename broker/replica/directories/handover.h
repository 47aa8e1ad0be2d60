// The handover that an operator requests with 'pelton-cli partition hand-over' (docs/design/healing.md#handovers).
#pragma once

#include "proto/messages/error_code.h"

namespace pelton::broker {

struct BrokerShard;
class Partition;

// Makes the leader withdraw once the ISR has its acknowledged records, even if the ISR is at its minimum. The result is
// kNone if that has begun, kNotLeaderOrFollower, or kEligibleLeadersNotAvailable if no in-sync replica could lead.
proto::ErrorCode request_handover(BrokerShard& here, Partition& partition);

}  // namespace pelton::broker
