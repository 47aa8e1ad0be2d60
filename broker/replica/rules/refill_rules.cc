#include "broker/replica/rules/refill_rules.h"

#include <algorithm>

#include "broker/core/metadata/broker_info.h"

namespace pelton::broker {
namespace {

// Working replicas leave the ISR this far apart, so that two of them do not count on each other.
constexpr uint64_t kRefillStaggerNs = 2'000'000'000;

// A leader proposes a follower for the ISR only when it handles a fetch, and any change of the partition invalidates
// the proposal. The incomplete id is such a change, if it follows the last fetch. It also keeps a crash from making
// the empty log pass for the old one.
RefillStep next_fence_step(const ReplicaStanding& standing, const RefillFacts& facts) {
  using enum FetchFence::State;
  using enum RefillStep::Action;
  if (facts.fence == kFetching) return {.action = kStopFetching};
  // A failed log must not stay electable while its leader is unreachable.
  if (facts.fence == kStopping) return {.pending = true, .decides = !facts.log_failed};
  if (standing.directory != kIncompleteDirectoryId) {
    return {.action = facts.fence == kStopped ? kFence : kNone, .decides = true, .assign = kIncompleteDirectoryId};
  }
  if (facts.fence == kStopped) return {.decides = true, .assign = withdrawn_id(kIncompleteDirectoryId)};
  return {.action = kDiscard, .decides = true};
}

}  // namespace

RefillReason refill_reason(const ReplicaStanding& standing, const RefillFacts& facts) {
  using enum RefillReason;
  if (!standing.follows() || standing.leader_recovers || !facts.home) return kNone;
  if (facts.log_failed) return facts.lost_records ? kLostRecords : kNone;
  if (facts.need == RefillNeed::State::kCopiesDiffer) return kCopiesDiffer;
  return facts.need == RefillNeed::State::kMissedDeletions ? kMissedDeletions : kNone;
}

uint64_t refill_delay_ns(std::span<const int32_t> isr, int32_t leader, int32_t self) {
  const auto goes_first = [&](int32_t id) { return id != leader && id < self; };
  return kRefillStaggerNs * static_cast<uint64_t>(std::ranges::count_if(isr, goes_first));
}

// A copy that has lost records or missed deletions cannot follow its leader, so no write depends on it.
bool wants_room(const ReplicaStanding& standing, const RefillFacts& facts) {
  const RefillReason reason = refill_reason(standing, facts);
  return reason == RefillReason::kCopiesDiffer ? facts.dispensable : reason != RefillReason::kNone;
}

RefillStep next_refill_step(const ReplicaStanding& standing, const RefillFacts& facts) {
  using enum RefillStep::Action;
  const RefillReason reason = refill_reason(standing, facts);
  // Only a copy that has missed deletions leaves the ISR before it has room.
  if (!wants_room(standing, facts) || (!facts.has_room && reason != RefillReason::kMissedDeletions)) {
    const bool stopped = facts.fence > FetchFence::State::kFetching;
    return {.action = stopped ? kResumeFetching : kNone, .pending = reason != RefillReason::kNone};
  }
  // The withdrawn id keeps the copy the current one, in case the refill is cancelled.
  if (standing.in_isr) {
    return {.decides = true, .assign = facts.verified ? withdrawn_id(*facts.home) : kIncompleteDirectoryId};
  }
  return facts.has_room ? next_fence_step(standing, facts) : RefillStep{.pending = true};
}

}  // namespace pelton::broker
