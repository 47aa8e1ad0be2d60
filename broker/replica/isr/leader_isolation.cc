#include "broker/replica/isr/leader_isolation.h"

#include <algorithm>

#include "broker/replica/partition/isr_state.h"

namespace pelton::broker {

Isolation judge_isolation(const IsrState& state, const FollowerContacts& contacts, const IsrContext& context,
                          const IsolationFacts& facts) {
  uint64_t contact_ns = state.started_ns();
  size_t silent = 0;
  for (const FollowerState& follower : state.followers()) {
    contact_ns = std::max(contact_ns, contacts.last_fetch_ns(follower.id));
    if (state.is_settled(follower.id)) continue;
    // The leader first shrinks its ISR, as Apache Kafka does. The controller then keeps every committed copy eligible.
    if (state.in_isr(follower.id)) return Isolation::kNone;
    if (state.is_available(follower.id, context.brokers)) ++silent;
  }
  if (silent == 0 || !state.proposal().empty() || context.now_ns < contact_ns + context.max_lag_ns) {
    return Isolation::kNone;
  }
  // Until then, the silent followers may be dead brokers that the controller has yet to fence.
  if (facts.horizon.dead_since_ns <= contact_ns + facts.fetch_wait_ns) return Isolation::kNone;
  // A single silent follower may be the faulty side. A successor starts below the minimum, so it does not hand over
  // again unless a follower has reached it.
  const bool helps = silent > 1 && state.has_met_minimum() && state.under_min_isr();
  const bool is_safe = facts.horizon.exact && state.has_eligible_successor(context.brokers) &&
                       state.successors_have_acknowledged(facts.high_watermark);
  return helps && is_safe ? Isolation::kHandOver : Isolation::kKeepLeading;
}

}  // namespace pelton::broker
