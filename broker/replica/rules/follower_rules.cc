#include "broker/replica/rules/follower_rules.h"

#include <algorithm>
#include <cmath>

#include "broker/core/metadata/broker_info.h"

namespace pelton::broker {

// A fetch can admit the replica to the ISR, so the metadata must show first which copy is fetching.
FollowerMode follower_mode(const FollowerAssignment& facts) {
  using enum FollowerMode;
  if (facts.directory == kIncompleteDirectoryId) return kIncomplete;
  if (!facts.verified) return kWaiting;
  if (facts.home && facts.directory == withdrawn_id(*facts.home)) return facts.in_isr ? kWaiting : kWithdrawn;
  // A replica that is switching directories withdraws under the id of its target.
  return facts.withdrawn ? kWaiting : kFetching;
}

FollowerStep next_follower_step(const FollowerFacts& facts) {
  using enum FollowerStep;
  if (facts.retired) return kIdle;
  if (facts.fence == FetchFence::State::kStopping) return facts.writer_busy ? kIdle : kConfirmStop;
  if (facts.fence > FetchFence::State::kStopping || !facts.log_usable) return kIdle;
  if (facts.mode == FollowerMode::kWaiting || facts.need == RefillNeed::State::kMissedDeletions) return kIdle;
  if (facts.mode == FollowerMode::kIncomplete && !facts.catching_up) return kIdle;
  if (facts.mode != FollowerMode::kWithdrawn) return kFetch;
  return facts.writer_busy ? kIdle : kFollowLogStart;
}

FetchLane choose_lane(const LaneFacts& facts) {
  using enum FetchLane;
  const bool is_far = facts.lag_responses > std::pow(4, facts.rejoins);
  if (may_run_ahead(facts.log) && (is_far || facts.current == kCopy)) return kCopy;
  return facts.log.synced_topic ? kSynced : kPageCache;
}

// The high watermark alone proves too little: it may be stale, and an earlier copy may have acknowledged more.
bool needs_required_end(const Trust& trust, int64_t required_end) { return trust.partial() && required_end < 0; }

CatchUp judge_catch_up(const PartialCopy& copy, const CatchUpFacts& facts) {
  const int64_t committed = facts.leader_high_watermark;
  const bool behind = facts.end < (committed >= 0 ? committed : facts.required_end);
  const bool has_all =
      facts.required_end >= 0 && committed >= 0 && facts.end >= std::max(facts.required_end, committed);
  return {.behind = behind, .caught_up = has_all || facts.end >= copy.sufficient_end};
}

int64_t room_for_copy(const RoomFacts& facts) {
  const bool has_committed = facts.leader_high_watermark >= 0 && facts.end >= facts.leader_high_watermark;
  if (facts.in_isr || facts.keeps_up || has_committed || (!facts.max_bytes && !facts.being_added)) {
    return kUnlimitedRoom;
  }
  // An added replica gets only its first response before its disk has been measured.
  return std::max<int64_t>(facts.max_bytes.value_or(1) - facts.log_bytes, 0);
}

int64_t divergence_offset(int64_t own_end, int64_t leader_end) {
  return own_end < 0 ? leader_end : std::min(own_end, leader_end);
}

storage::KeepCut keep_for_cut(const CutFacts& facts) {
  using enum storage::KeepCut;
  if (facts.offset < facts.high_watermark) return kCommitted;
  // After a restart, records above the checkpointed high watermark may have been committed too. And a former leader may
  // have acknowledged intact records behind a damaged batch, where no follower could reach them.
  return !facts.confirmed || facts.damage_follows ? kUnconfirmed : kNothing;
}

}  // namespace pelton::broker
