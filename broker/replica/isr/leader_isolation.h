// The rule for a leader that none of its followers can reach (docs/design/replicas.md#an-isolated-leader).
#pragma once

#include <cstdint>

#include "broker/network/peer/controller_contact.h"
#include "broker/network/peer/follower_contacts.h"

namespace pelton::broker {

class IsrState;
struct IsrContext;

enum class Isolation : uint8_t {
  kNone,
  kHandOver,
  kKeepLeading,  // The leader is isolated, but a handover would lose records or might not help.
};

struct IsolationFacts {
  int64_t high_watermark = 0;
  FencingHorizon horizon;
  uint64_t fetch_wait_ns = 0;  // A follower that waits for its response is silent for this long.
};

[[nodiscard]] Isolation judge_isolation(const IsrState& state, const FollowerContacts& contacts,
                                        const IsrContext& context, const IsolationFacts& facts);

}  // namespace pelton::broker
