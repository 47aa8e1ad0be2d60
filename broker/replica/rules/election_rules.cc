#include "broker/replica/rules/election_rules.h"

#include "broker/core/metadata/broker_info.h"

namespace pelton::broker {
namespace {

// Brokers that start together need this long to elect a leader for an unverified copy.
constexpr uint64_t kLeaderlessGraceNs = 5'000'000'000;
constexpr uint64_t kUncreatedGraceNs = 3'000'000'000;
// Writes wait this long for a replica that loads its log again, if they can continue without it.
constexpr uint64_t kSpareReloadGraceNs = 1'000'000'000;

// The result tells a later startup which copy was the current one, if that is known.
Uuid offline_id(Uuid directory) {
  return is_unassigned_directory(directory) ? kLostDirectoryId : withdrawn_id(directory);
}

// A late fetch can admit the replica to the ISR again. Repeating the assignment removes it.
ElectionVerdict withdraw_to(Uuid id, const ReplicaStanding& standing) {
  const bool in_effect = standing.directory == id && !(standing.follows() && standing.in_isr);
  return {.assign = in_effect ? std::nullopt : std::optional(id)};
}

// The successor's log replaces the leader's, so it needs the records that were written with acks=1 or acks=0. Followers
// cannot get past a damaged batch, though.
bool awaits_followers(const HandoverFacts& facts) { return !facts.isr_has_acknowledged && !facts.uncommitted_damage; }

bool steps_back(const ReplicaStanding& standing, const WorkingCopy& copy) {
  return (copy.impaired || copy.handover == HandoverStep::kWithdraw) && standing.has_successor();
}

bool steps_back(const ReplicaStanding& standing, const UncreatedCopy& copy) {
  return copy.waited_ns >= kUncreatedGraceNs && standing.directory_online && standing.has_successor();
}

bool passes_for_current(const ReplicaStanding& standing, const OfflineCopy& copy) {
  return copy.home && !copy.verified && standing.names_copy;
}

}  // namespace

// A broker that is no candidate becomes one only through a fetch. The controller rejects those of an earlier process by
// their broker epoch, and the incomplete id has ended every pending proposal. Without a leader, it may still choose the
// broker as the last known one, and the metadata may have to keep naming another copy.
TrustStep next_trust_step(const ReplicaStanding& standing, const TrustFacts& facts) {
  using enum TrustStep;
  // A reassignment may have removed the complete replicas, because the controller has taken this one for complete.
  if (standing.sole_replica) return facts.behind && facts.state != Trust::State::kJoining ? kWait : kComplete;
  // Being in the ISR is not required, because one catalog can contain both the admission and the removal.
  if (facts.state == Trust::State::kJoining) return standing.is_candidate() ? kComplete : kWait;
  if (facts.moved_by_hand) return kComplete;
  if (!standing.follows() || standing.directory != kIncompleteDirectoryId) return kWait;
  return standing.is_candidate() || facts.replaced_end ? kCatchUp : kVerify;
}

// A leader admits a follower at the high watermark. The leader's end may be far beyond that, so a copy that waited for
// it would be in the ISR meanwhile without being electable.
int64_t sufficient_end(const ReplicaStanding& standing, const TrustFacts& facts) {
  return standing.is_candidate() ? INT64_MAX : facts.replaced_end.value_or(INT64_MAX);
}

bool needs_operator(const PartialCopy& copy, uint64_t now_ns) {
  return copy.leaderless_ns && now_ns >= *copy.leaderless_ns + kLeaderlessGraceNs;
}

ElectionVerdict judge_unverified_copy(const ReplicaStanding& standing, const PartialCopy& copy, uint64_t now_ns) {
  const bool incomplete = standing.directory == kIncompleteDirectoryId;
  if (standing.follows() && incomplete) {
    // Only a fetch of an earlier copy can have admitted one that is behind.
    ElectionVerdict verdict = copy.behind ? withdraw_to(kIncompleteDirectoryId, standing) : ElectionVerdict{};
    verdict.check_again = standing.is_candidate();
    return verdict;
  }
  // The controller elects an eligible leader replica only if the ISR is empty. Repeating the assignment leaves it.
  if (incomplete && standing.in_isr && standing.has_eligible_replicas) return {.assign = kIncompleteDirectoryId};
  // Until this copy starts to fetch, the one that the metadata names may return and is still complete.
  if (standing.follows() || standing.names_copy) return {.assign = kIncompleteDirectoryId};
  return {.assign = standing.directory_online ? std::optional(withdrawn_id(standing.directory)) : std::nullopt,
          .check_again = standing.leader == ReplicaStanding::Leader::kNone && !needs_operator(copy, now_ns)};
}

bool needs_spare(const HandoverFacts& facts) {
  return !awaits_followers(facts) && !facts.forced && facts.members > facts.min_isr;
}

HandoverStep next_handover_step(const HandoverFacts& facts) {
  using enum HandoverStep;
  if (awaits_followers(facts)) return kWait;
  if (facts.forced) return kWithdraw;
  if (facts.members <= facts.min_isr) return kGiveUp;
  if (!facts.spare) return kWait;
  return *facts.spare ? kWithdraw : kGiveUp;
}

bool needs_response(const ReplicaStanding& standing, const WorkingCopy& copy) {
  return steps_back(standing, copy) && standing.in_isr;
}

ElectionVerdict judge_working_copy(const ReplicaStanding& standing, const WorkingCopy& copy) {
  const bool is_replaced = steps_back(standing, copy) && (!standing.in_isr || copy.successor_responds);
  if (is_replaced || copy.handover == HandoverStep::kYield) return withdraw_to(withdrawn_id(copy.directory), standing);
  // A successor can become active or catch up without a change of this partition.
  return {.electable = true, .check_again = copy.impaired || copy.handover.has_value()};
}

bool needs_spare(const ReplicaStanding& standing, const OfflineCopy& copy) {
  return copy.reloading_for_ns && !passes_for_current(standing, copy);
}

ElectionVerdict judge_offline_copy(const ReplicaStanding& standing, const OfflineCopy& copy) {
  if (passes_for_current(standing, copy)) return {.assign = kIncompleteDirectoryId};
  // At the minimum ISR, a withdrawal would let no write continue, so the load gets as much time as a slow follower.
  const uint64_t grace_ns = copy.spare == true ? kSpareReloadGraceNs : copy.max_lag_ns;
  if (copy.reloading_for_ns && *copy.reloading_for_ns < grace_ns) return {.check_again = true};
  if (standing.directory_online) {
    return {.assign = offline_id(copy.home && copy.verified ? *copy.home : standing.directory)};
  }
  // Heartbeats take care of an offline directory.
  if (!copy.home || copy.home_offline || !standing.follows()) return {};
  return withdraw_to(standing.directory, standing);
}

bool needs_response(const ReplicaStanding& standing, const UncreatedCopy& copy) {
  return steps_back(standing, copy) && standing.in_isr;
}

ElectionVerdict judge_uncreated_copy(const ReplicaStanding& standing, const UncreatedCopy& copy) {
  if (!steps_back(standing, copy) || (standing.in_isr && !copy.successor_responds)) return {.check_again = true};
  return {.assign = offline_id(standing.directory)};
}

}  // namespace pelton::broker
