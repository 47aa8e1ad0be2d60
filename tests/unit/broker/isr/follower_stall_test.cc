// The rules for a follower that alone holds back a commit, by enumeration of their inputs and of short histories.

#include "broker/replica/rules/follower_stall.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <functional>

namespace pelton::broker::follower_stall_test {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kLimitNs = kSecondNs / 4;

// Broker 3 alone lacks the offsets from 10 to 19.
constexpr StallFacts kStalled{.follower = 3,
                              .follower_end = 10,
                              .others_end = 20,
                              .leader_end = 20,
                              .remaining = 2,
                              .min_isr = 2,
                              .remaining_work = true,
                              .copies = RemainingCopies::kIntact};

// Returns the number of the first check that removes the follower, or 0. `change` precedes each check.
int removing_check(StallFacts facts, const std::function<void(int check, StallFacts&)>& change = {}) {
  FollowerStall stall;
  for (int check = 1; check <= 100; ++check) {
    if (change) change(check, facts);
    stall = advance_stall(stall, facts);
    if (judge_stall(stall, facts.copies) == StallAction::kRemove) return check;
  }
  return 0;
}

// Returns the next digit of a number that enumerates combinations.
size_t take(size_t& combination, size_t base) {
  const size_t digit = combination % base;
  combination /= base;
  return digit;
}

TEST(FollowerStall, RemovesAfterTheLimitOnlyIfEveryConditionHolds) {
  for (size_t combination = 0; combination < size_t{4} * 4 * 2 * 2 * 2 * 2 * 2 * 4; ++combination) {
    size_t rest = combination;
    StallFacts facts = kStalled;
    facts.remaining = 1 + take(rest, 4);
    facts.min_isr = 1 + take(rest, 4);
    facts.follower_end = take(rest, 2) == 0 ? 10 : 20;
    facts.leader_end = take(rest, 2) == 0 ? 20 : 30;
    facts.remaining_work = take(rest, 2) == 0;
    facts.changing = take(rest, 2) == 0;
    facts.others_late = take(rest, 2) == 0;
    facts.copies = static_cast<RemainingCopies>(take(rest, 4));
    const bool enough = facts.remaining >= 2 && facts.remaining >= facts.min_isr;
    const bool alone = facts.follower_end == 10 && facts.leader_end == 20 && !facts.others_late;
    const bool safe = facts.remaining_work && !facts.changing && facts.copies == RemainingCopies::kIntact;
    EXPECT_EQ(removing_check(facts), enough && alone && safe ? 9 : 0) << combination;
  }
}

// Before each check, the follower, the other replicas and the leader may each advance by one record.
TEST(FollowerStall, NoHistoryRemovesBeforeOneRecordHasWaitedForTheLimit) {
  constexpr size_t kChecks = kChecksPerStall + 2;
  size_t removals = 0;
  for (size_t history = 0; history < size_t{1} << (2 * kChecks); history += 7) {
    StallFacts facts = kStalled;
    facts.others_end = facts.leader_end = 12;
    FollowerStall stall;
    int64_t first_others_end = 0;
    int64_t second_others_end = 0;
    size_t rest = history;
    for (size_t check = 0; check < kChecks; ++check) {
      const size_t event = take(rest, 4);
      if (event == 1 && facts.follower_end < facts.leader_end) ++facts.follower_end;
      if (event == 2 && facts.others_end < facts.leader_end) ++facts.others_end;
      if (event == 3) ++facts.leader_end;
      if (check == 0) first_others_end = facts.others_end;
      if (check == 1) second_others_end = facts.others_end;
      stall = advance_stall(stall, facts);
      if (judge_stall(stall, facts.copies) != StallAction::kRemove) continue;
      ++removals;
      ASSERT_GE(check, kChecksPerStall) << history;
      ASSERT_LT(facts.follower_end, check == kChecksPerStall ? first_others_end : second_others_end) << history;
    }
  }
  EXPECT_GT(removals, 0U);
}

TEST(FollowerStall, RemovesASlowFollowerOnlyIfItsLagExceedsTheLimit) {
  for (int lag = 1; lag <= 20; ++lag) {
    const int check = removing_check(kStalled, [&](int number, StallFacts& facts) {
      facts.others_end = facts.leader_end = 100 + number;
      facts.follower_end = facts.others_end - lag;
    });
    EXPECT_EQ(check, lag > 8 ? 9 : 0) << lag;
  }
}

TEST(FollowerStall, BusyReplicasDelayTheRemovalButDoNotPreventIt) {
  for (int round = 1; round <= 20; ++round) {
    const int check = removing_check(kStalled, [&](int number, StallFacts& facts) {
      facts.others_end = 20 + (number / round);
      facts.leader_end = 1000;
    });
    EXPECT_GE(check, 9) << round;
    EXPECT_LE(check, 9 + (2 * round)) << round;
  }
}

TEST(FollowerStall, AFollowerThatResumesJustAfterTheOthersStays) {
  for (int resume = 2; resume < 90; ++resume) {
    const auto pause = [&](int number, StallFacts& facts) {
      facts.leader_end = 30;
      if (number == resume) facts.others_end = 30;
      if (number == resume + 3) facts.follower_end = 30;
    };
    EXPECT_EQ(removing_check(kStalled, pause), 0) << resume;
  }
}

TEST(FollowerStall, QueriesHalfwayAndWaitsTwoChecksAfterALateReport) {
  StallFacts facts = kStalled;
  facts.copies = RemainingCopies::kUnknown;
  FollowerStall stall;
  for (int check = 1; check <= 5; ++check) {
    stall = advance_stall(stall, facts);
    EXPECT_EQ(judge_stall(stall, facts.copies), check < 5 ? StallAction::kWait : StallAction::kQueryCopies);
  }
  const auto late_report = [](int number, StallFacts& each) {
    each.copies = number < 30 ? RemainingCopies::kQueried : RemainingCopies::kIntact;
  };
  EXPECT_EQ(removing_check(kStalled, late_report), 31);
}

TEST(Probation, TheWaitDoublesUpToItsBoundAndIsForgotten) {
  Probation probation;
  uint64_t now_ns = 0;
  for (const uint64_t seconds : {0U, 1U, 2U, 4U, 8U, 16U, 30U, 30U}) {
    probation.begin(kLimitNs, now_ns);
    EXPECT_TRUE(probation.is_ignored());
    EXPECT_EQ(probation.may_return(/*under_min_isr=*/false, now_ns += 100 * kSecondNs), seconds == 0);
    EXPECT_TRUE(probation.may_return(/*under_min_isr=*/true, now_ns));
    probation.on_fetch(10, 10, kLimitNs, now_ns);
    now_ns += seconds * kSecondNs;
    EXPECT_EQ(probation.may_return(false, now_ns - 1), seconds == 0);
    EXPECT_TRUE(probation.may_return(false, now_ns));
    probation.end(now_ns);
    EXPECT_FALSE(probation.is_ignored());
  }
  probation.begin(kLimitNs, now_ns + Probation::kForgetNs);
  EXPECT_EQ(probation.wait_ns(), 0U);
}

TEST(Probation, TheWaitStartsAgainWhenACommittedRecordIsMissingForTheLimit) {
  for (uint32_t checks = 0; checks <= 2 * kChecksPerStall; ++checks) {
    Probation probation;
    for (int i = 0; i < 2; ++i) probation.begin(kLimitNs, 0);
    probation.on_fetch(10, 10, kLimitNs, 0);
    for (uint32_t check = 0; check < checks; ++check) probation.on_check(10, 20);
    EXPECT_EQ(probation.needs_checks(10, 20), checks <= kChecksPerStall);
    probation.on_fetch(20, 20, kLimitNs, kSecondNs);
    EXPECT_EQ(probation.may_return(false, kSecondNs), checks <= kChecksPerStall) << checks;
    EXPECT_TRUE(probation.is_ignored());
  }
}

TEST(Probation, AFollowerThatKeepsUpButIsAlwaysJustTooLateIsAwaitedInTheEnd) {
  Probation probation;
  probation.begin(kLimitNs, 0);
  for (uint32_t round = 0; round <= 10; ++round) {
    probation.on_fetch(round, round + 1, kLimitNs, round * kSecondNs / 10);
    EXPECT_EQ(probation.is_ignored(), round < 10) << round;
  }
  probation.on_fetch(11, 11, kLimitNs, 2 * kSecondNs);
  EXPECT_TRUE(probation.is_ignored()) << "only a proposal prolongs the wait";
}

TEST(Probation, OneLateFetchAfterAnIdleTimeHoldsNothingBack) {
  Probation probation;
  for (int i = 0; i < 2; ++i) probation.begin(kLimitNs, 0);
  probation.on_fetch(10, 10, kLimitNs, 0);
  probation.on_fetch(10, 11, kLimitNs, 10 * kSecondNs);
  EXPECT_TRUE(probation.is_ignored());
}

}  // namespace
}  // namespace pelton::broker::follower_stall_test
