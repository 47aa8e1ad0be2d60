#include "broker/replica/isr/leader_isolation.h"

#include <algorithm>

#include "broker/replica/partition/isr_state.h"

namespace pelton::broker {
namespace {

// Shards write an entry at most this often, so that they do not contend for its cache line.
constexpr uint64_t kContactResolutionNs = 100'000'000;
constexpr uint64_t kMaxShrinkDelayNs = 15'000'000'000;

bool may_hand_over(const IsrState& state, int64_t high_watermark, const BrokersById& brokers) {
  // A single silent follower may have a hung disk. With a minimum of 1, a shrink restores the writes without that risk.
  if (state.min_isr() < 2 && state.isr().size() < 3) return false;
  if (state.under_min_isr() || !state.proposal().empty() || !state.isr_has_acknowledged(high_watermark)) return false;
  bool was_reached = false;
  for (const FollowerState& follower : state.followers()) {
    if (!state.in_isr(follower.id)) continue;
    if (!state.is_available(follower.id, brokers)) return false;
    was_reached = was_reached || follower.fetched_ns.has_value();
  }
  // A successor lacks its predecessor in the ISR, so it does not hand over again unless a follower has reached it.
  return !state.under_replicated() || (was_reached && state.isr().size() > state.min_isr());
}

}  // namespace

void FollowerContacts::record(int32_t broker, uint64_t now_ns) {
  std::atomic<uint64_t>& entry = fetched_ns_[static_cast<size_t>(broker) % kEntries];
  if (now_ns < entry.load(std::memory_order_relaxed) + kContactResolutionNs) return;
  entry.store(now_ns, std::memory_order_relaxed);
}

uint64_t FollowerContacts::last_fetch_ns(int32_t broker) const {
  return fetched_ns_[static_cast<size_t>(broker) % kEntries].load(std::memory_order_relaxed);
}

Isolation judge_isolation(const IsrState& state, int64_t high_watermark, const FollowerContacts& contacts,
                          const IsrContext& context, uint64_t session_timeout_ns) {
  uint64_t contact_ns = state.started_ns();
  for (const FollowerState& follower : state.followers()) {
    contact_ns = std::max(contact_ns, contacts.last_fetch_ns(follower.id));
  }
  const uint64_t silence_ns = context.now_ns - std::min(contact_ns, context.now_ns);
  const auto should_fetch = [&](const FollowerState& follower) {
    return !state.is_settled(follower.id) && state.is_available(follower.id, context.brokers);
  };
  if (silence_ns < context.max_lag_ns / 2 || std::ranges::none_of(state.followers(), should_fetch)) {
    return Isolation::kNone;
  }
  // The controller has fenced a dead broker by this time, so a follower that is still unfenced can lead.
  const uint64_t certain_ns = std::max(context.max_lag_ns, session_timeout_ns + session_timeout_ns / 4);
  const bool hands_over =
      certain_ns - context.max_lag_ns <= kMaxShrinkDelayNs && may_hand_over(state, high_watermark, context.brokers);
  if (silence_ns < certain_ns) return hands_over ? Isolation::kSuspected : Isolation::kNone;
  return hands_over ? Isolation::kHandOver : Isolation::kKeepLeading;
}

}  // namespace pelton::broker
