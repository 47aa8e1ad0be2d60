// Tests the election rules against the tables and promises of docs/design/replicas.md.
#include "broker/replica/rules/election_rules.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

#include "tests/unit/broker/replica/enumeration.h"

namespace pelton::broker::election_rules_test {
namespace {

using namespace enumeration;
using Leader = ReplicaStanding::Leader;

Combinations<PartialCopy> unverified_copies() {
  using U = PartialCopy;
  return Combinations<U>().vary(&U::behind).vary(&U::moved_end, {std::nullopt, 9, 10});
}

TEST(ElectionRules, AnUnverifiedCopyIsNeverElectable) {
  const auto copies = unverified_copies();
  for (const ReplicaStanding& standing : all_standings()) {
    for (const PartialCopy& copy : copies) {
      const ElectionVerdict verdict = judge_unverified_copy(standing, copy, kSecondNs);
      const Uuid id = verdict.assign.value_or(standing.directory);
      ASSERT_FALSE(verdict.electable);
      ASSERT_FALSE(is_online_id(id));
      ASSERT_FALSE(assigned_to(id, standing).names_copy) << "a restart must not verify the copy";
      ASSERT_TRUE(!standing.follows() || id == kIncompleteDirectoryId);
    }
  }
}

TEST(ElectionRules, WithoutALeaderTheMetadataKeepsNamingTheOtherCopy) {
  EXPECT_EQ(judge_unverified_copy(assigned_to(kUnmountedId, {}), {}, 0).assign, std::nullopt);
  EXPECT_EQ(judge_unverified_copy(assigned_to(kSecondDirectoryId, {}), {}, 0).assign, withdrawn_id(kSecondDirectoryId));
}

TEST(ElectionRules, ACopyThatIsBehindLeavesTheIsr) {
  const ReplicaStanding admitted = assigned_to(kIncompleteDirectoryId, {.leader = Leader::kOther, .in_isr = true});
  EXPECT_EQ(judge_unverified_copy(admitted, {.behind = true}, 0).assign, kIncompleteDirectoryId);
  EXPECT_EQ(judge_unverified_copy(admitted, {.behind = false}, 0), ElectionVerdict{.check_again = true});
}

TEST(ElectionRules, AnUnverifiedCopyMakesWayForEligibleReplicas) {
  ReplicaStanding last = assigned_to(kIncompleteDirectoryId, {.in_isr = true});
  EXPECT_EQ(judge_unverified_copy(last, {}, 0).assign, std::nullopt);
  last.has_eligible_replicas = true;
  EXPECT_EQ(judge_unverified_copy(last, {}, 0).assign, kIncompleteDirectoryId);
}

TEST(ElectionRules, TheOperatorIsToldAfterFiveSecondsWithoutALeader) {
  const PartialCopy copy{.leaderless_ns = kSecondNs};
  EXPECT_FALSE(needs_operator({}, 100 * kSecondNs));
  for (const uint64_t now_ns : {(6 * kSecondNs) - 1, 6 * kSecondNs}) {
    EXPECT_EQ(needs_operator(copy, now_ns), now_ns == 6 * kSecondNs);
    EXPECT_EQ(judge_unverified_copy(assigned_to(kUnmountedId, {}), copy, now_ns).check_again, now_ns < 6 * kSecondNs);
  }
}

Combinations<TrustFacts> all_trust_facts() {
  using enum Trust::State;
  return Combinations<TrustFacts>()
      .vary(&TrustFacts::state, {kUnverified, kCatchingUp, kJoining})
      .vary(&TrustFacts::behind)
      .vary(&TrustFacts::moved_by_hand)
      .vary(&TrustFacts::replaced_end, {std::nullopt, 10, INT64_MAX});
}

TEST(ElectionRules, TheMetadataVerifiesOnlyACopyThatNoOtherCanMakeACandidate) {
  const auto all_facts = all_trust_facts();
  for (const ReplicaStanding& standing : all_standings()) {
    for (const TrustFacts& facts : all_facts) {
      const TrustStep step = next_trust_step(standing, facts);
      const bool joining = facts.state == Trust::State::kJoining;
      if (standing.sole_replica) {
        ASSERT_EQ(step, joining || !facts.behind ? TrustStep::kComplete : TrustStep::kWait);
        continue;
      }
      const bool complete = joining ? standing.is_candidate() : facts.moved_by_hand;
      ASSERT_EQ(step == TrustStep::kComplete, complete) << "being a candidate alone verifies no copy";
      const bool goes_on = !complete && !joining && standing.follows() && standing.directory == kIncompleteDirectoryId;
      ASSERT_EQ(step == TrustStep::kVerify, goes_on && !standing.in_isr && !standing.eligible && !facts.replaced_end);
      ASSERT_EQ(sufficient_end(standing, facts), !standing.is_candidate() && facts.replaced_end == 10 ? 10 : INT64_MAX);
      ASSERT_EQ(step == TrustStep::kVerify || step == TrustStep::kCatchUp, goes_on);
    }
  }
}

TEST(ElectionRules, AWorkingCopyLeavesTheIsrOnlyToASuccessorThatResponds) {
  using enum HandoverStep;
  const auto copies = Combinations<WorkingCopy>({.directory = kHomeId})
                          .vary(&WorkingCopy::impaired)
                          .vary(&WorkingCopy::handover, {std::nullopt, kWait, kWithdraw, kYield, kGiveUp})
                          .vary(&WorkingCopy::successor_responds);
  for (const ReplicaStanding& standing : all_standings()) {
    for (const WorkingCopy& copy : copies) {
      const ElectionVerdict verdict = judge_working_copy(standing, copy);
      const bool wants_to_leave = copy.impaired || copy.handover == kWithdraw;
      const bool may_leave = standing.has_successor() && (copy.successor_responds || !standing.in_isr);
      ASSERT_EQ(verdict.electable, copy.handover != kYield && (!wants_to_leave || !may_leave));
      ASSERT_EQ(needs_response(standing, copy), wants_to_leave && standing.has_successor() && standing.in_isr);
      if (verdict.electable) {
        ASSERT_TRUE(!wants_to_leave || verdict.check_again);
        continue;
      }
      ASSERT_EQ(verdict.assign.value_or(standing.directory), withdrawn_id(kHomeId));
      ASSERT_TRUE(verdict.assign || !standing.follows() || !standing.in_isr) << "a late admission is undone";
    }
  }
}

TEST(ElectionRules, AHandoverKeepsAcknowledgedRecordsAndTheMinimumIsr) {
  using H = HandoverFacts;
  for (const H& facts : Combinations<H>()
                            .vary(&H::forced)
                            .vary(&H::isr_has_acknowledged)
                            .vary(&H::uncommitted_damage)
                            .vary(&H::members, {1, 2, 3})
                            .vary(&H::min_isr, {1, 2, 3})
                            .vary(&H::spare, {std::nullopt, false, true})) {
    const HandoverStep step = next_handover_step(facts);
    const bool loses_nothing = facts.isr_has_acknowledged || facts.uncommitted_damage;
    const bool keeps_minimum = facts.members > facts.min_isr && facts.spare == true;
    ASSERT_EQ(step == HandoverStep::kWithdraw, loses_nothing && (facts.forced || keeps_minimum));
    ASSERT_FALSE(facts.forced && step == HandoverStep::kGiveUp);
    ASSERT_EQ(step == HandoverStep::kWait, !loses_nothing || (needs_spare(facts) && !facts.spare));
  }
}

TEST(ElectionRules, AnOfflineCopyWithdrawsUnlessItReloads) {
  using O = OfflineCopy;
  const auto copies = Combinations<O>({.max_lag_ns = 30 * kSecondNs})
                          .vary(&O::verified)
                          .vary(&O::home, {std::nullopt, kHomeId})
                          .vary(&O::reloading_for_ns, {std::nullopt, 0, kSecondNs, 30 * kSecondNs})
                          .vary(&O::spare, {std::nullopt, false, true});
  for (const ReplicaStanding& standing : all_standings()) {
    for (const O& copy : copies) {
      const ElectionVerdict verdict = judge_offline_copy(standing, copy);
      const Uuid id = verdict.assign.value_or(standing.directory);
      const bool in_grace = copy.reloading_for_ns == 0U || (copy.reloading_for_ns == kSecondNs && copy.spare != true);
      ASSERT_FALSE(verdict.electable);
      ASSERT_EQ(verdict.check_again, in_grace && needs_spare(standing, copy));
      ASSERT_TRUE(verdict.check_again || !is_online_id(id));
      if (copy.home && !copy.verified) {
        ASSERT_FALSE(assigned_to(id, standing).names_copy) << "a restart must not verify the copy";
      } else if (copy.home && standing.names_copy) {
        ASSERT_TRUE(assigned_to(id, standing).names_copy) << "a restart must still trust the copy";
      }
    }
  }
}

TEST(ElectionRules, AnUncreatedLogWithdrawsAfterThreeSeconds) {
  for (const ReplicaStanding& standing : all_standings()) {
    ASSERT_EQ(judge_uncreated_copy(standing, {(3 * kSecondNs) - 1, true}), ElectionVerdict{.check_again = true});
    const ElectionVerdict verdict = judge_uncreated_copy(standing, {3 * kSecondNs, true});
    const UncreatedCopy unconfirmed{.waited_ns = 3 * kSecondNs};
    ASSERT_EQ(needs_response(standing, unconfirmed), verdict.assign && standing.in_isr);
    ASSERT_EQ(judge_uncreated_copy(standing, unconfirmed),
              standing.in_isr ? ElectionVerdict{.check_again = true} : verdict);
    ASSERT_EQ(verdict.assign.has_value(), standing.directory_online && standing.has_successor());
    if (!verdict.assign) continue;
    const bool unassigned = standing.directory == kUnassignedDirectoryId;
    ASSERT_EQ(verdict.assign, unassigned ? kLostDirectoryId : withdrawn_id(standing.directory));
  }
}

}  // namespace
}  // namespace pelton::broker::election_rules_test
