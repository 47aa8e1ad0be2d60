// The ways in which a leader gives up its leadership (docs/design/healing.md#handovers).
#pragma once

#include <cstdint>

namespace pelton::broker {

// The values are ordered by urgency.
enum class Handover : uint8_t {
  kNone,
  kKeepMinIsr,    // The leader withdraws if other members that count as copies meet the minimum ISR, or else stays.
  kToIntactCopy,  // The leader withdraws if the next leader reports an intact copy, or else stays.
  kWithdraw,
  kToEligibleReplica,  // The leader is alone in its ISR, and an eligible leader replica follows it. It stays eligible.
};

}  // namespace pelton::broker
