// Tests the rule and the steps of a refill against docs/design/replicas.md#refills.
#include "broker/replica/rules/refill_rules.h"

#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <optional>

#include "tests/unit/broker/replica/enumeration.h"

namespace pelton::broker::refill_rules_test {
namespace {

using namespace enumeration;
using enum RefillStep::Action;
using Fence = FetchFence::State;
using Need = RefillNeed::State;

template <typename Check>
void for_each_step(Check check) {
  using F = RefillFacts;
  const auto all_facts =
      Combinations<F>()
          .vary(&F::need, {Need::kNone, Need::kCopiesDiffer, Need::kMissedDeletions})
          .vary(&F::fence, {Fence::kNeverFetched, Fence::kFetching, Fence::kStopping, Fence::kStopped, Fence::kFenced})
          .vary(&F::verified)
          .vary(&F::home, {std::nullopt, kHomeId})
          .vary(&F::log_failed)
          .vary(&F::lost_records)
          .vary(&F::dispensable)
          .vary(&F::has_room);
  for (const ReplicaStanding& standing : all_standings()) {
    // The rule does not read these facts.
    if (standing.sole_replica || standing.has_eligible_replicas || standing.other_member_electable) continue;
    for (const F& facts : all_facts) {
      check(standing, facts, next_refill_step(standing, facts));
      if (testing::Test::HasFailure()) return;
    }
  }
}

TEST(RefillRules, ACopyThatWritesDependOnIsNeverEmptiedOrWithdrawn) {
  for_each_step([](const ReplicaStanding& /*standing*/, const RefillFacts& facts, const RefillStep& step) {
    if (facts.log_failed || facts.need == Need::kMissedDeletions || facts.dispensable) return;
    ASSERT_FALSE(step.decides || step.assign);
    ASSERT_EQ(step.action, facts.fence > Fence::kFetching ? kResumeFetching : kNone);
  });
}

TEST(RefillRules, ACopyIsEmptiedOnlyBehindTheFence) {
  int discards = 0;
  for_each_step([&](const ReplicaStanding& standing, const RefillFacts& facts, const RefillStep& step) {
    if (step.action != kDiscard) return;
    ++discards;
    ASSERT_TRUE(standing.follows() && !standing.leader_recovers && !standing.in_isr);
    ASSERT_EQ(standing.directory, kIncompleteDirectoryId);
    ASSERT_TRUE(facts.home && facts.has_room && step.decides);
    ASSERT_TRUE(facts.fence == Fence::kNeverFetched || facts.fence == Fence::kFenced);
    ASSERT_TRUE(facts.log_failed ? facts.lost_records : facts.need != Need::kNone);
  });
  EXPECT_GT(discards, 0);
}

TEST(RefillRules, NoStepMakesACopyElectableOrVerifiesIt) {
  for_each_step([](const ReplicaStanding& standing, const RefillFacts& facts, const RefillStep& step) {
    if (!step.assign) return;
    ASSERT_TRUE(step.decides);
    ASSERT_FALSE(is_online_id(*step.assign));
    ASSERT_EQ(assigned_to(*step.assign, standing).names_copy, facts.verified && standing.in_isr);
  });
}

TEST(RefillRules, EachActionFitsTheStateOfTheFence) {
  for_each_step([](const ReplicaStanding& /*standing*/, const RefillFacts& facts, const RefillStep& step) {
    ASSERT_TRUE(step.action != kStopFetching || facts.fence == Fence::kFetching);
    ASSERT_TRUE(step.action != kFence || facts.fence == Fence::kStopped);
    ASSERT_TRUE(step.action != kResumeFetching || facts.fence > Fence::kFetching);
    ASSERT_FALSE(facts.log_failed && facts.fence == Fence::kStopping && step.decides && !step.assign)
        << "a failed log must still withdraw";
  });
}

TEST(RefillRules, TheStepsFollowTheDesignPage) {
  ReplicaStanding standing = assigned_to(kHomeId, {.leader = ReplicaStanding::Leader::kOther, .in_isr = true});
  RefillFacts facts{.need = Need::kCopiesDiffer, .fence = Fence::kFetching, .home = kHomeId, .dispensable = true};
  const auto next = [&] { return next_refill_step(standing, facts); };
  EXPECT_EQ(next(), RefillStep{.pending = true});
  facts.has_room = true;
  EXPECT_EQ(next().assign, withdrawn_id(kHomeId));
  standing.in_isr = false;
  standing.directory = withdrawn_id(kHomeId);
  EXPECT_EQ(next().action, kStopFetching);
  facts.fence = Fence::kStopping;
  EXPECT_EQ(next(), (RefillStep{.pending = true, .decides = true}));
  facts.fence = Fence::kStopped;
  EXPECT_EQ(next(), (RefillStep{.action = kFence, .decides = true, .assign = kIncompleteDirectoryId}));
  standing.directory = kIncompleteDirectoryId;
  EXPECT_EQ(next().assign, withdrawn_id(kIncompleteDirectoryId)) << "only a change raises the partition epoch";
  facts.fence = Fence::kFenced;
  EXPECT_EQ(next().action, kDiscard);
}

TEST(RefillRules, FollowersLeaveTwoSecondsApart) {
  constexpr std::array kIsr = {4, 1, 2, 3};
  EXPECT_EQ(refill_delay_ns(kIsr, 2, 1), 0U);
  EXPECT_EQ(refill_delay_ns(kIsr, 2, 3), 2 * kSecondNs);
  EXPECT_EQ(refill_delay_ns(kIsr, 2, 4), 4 * kSecondNs);
}

}  // namespace
}  // namespace pelton::broker::refill_rules_test
