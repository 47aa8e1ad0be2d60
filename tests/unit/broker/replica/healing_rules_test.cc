// Tests the rules for missing and damaged ranges against the tables and promises of docs/design/healing.md.
#include "broker/replica/rules/healing_rules.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "tests/unit/broker/replica/announcements.h"
#include "tests/unit/broker/replica/enumeration.h"

namespace pelton::broker::healing_rules_test {
namespace {

using namespace enumeration;
using enum GapSearch::State;

TEST(HealingRules, ReadersWaitAsTheTableSays) {
  using enum ReadFacts::Range;
  using enum ReadFacts::Reader;
  struct Row {
    GapSearch::State search;
    bool consumer_waits;
    bool follower_waits_for_missing;
    bool follower_waits_for_damaged;
  };
  for (const Row& row : {Row{kSearching, true, true, true}, Row{kUnanswered, true, false, false},
                         Row{kBlocked, true, false, true}, Row{kNoCopy, false, false, false}}) {
    for (const ReadFacts::Range range : {kMissing, kDamaged}) {
      EXPECT_EQ(read_must_wait({row.search, range, kConsumer}), row.consumer_waits);
      EXPECT_EQ(read_must_wait({row.search, range, kRecoveringLeader}), row.consumer_waits);
    }
    EXPECT_EQ(read_must_wait({row.search, kMissing, kOtherFollower}), row.follower_waits_for_missing);
    EXPECT_EQ(read_must_wait({row.search, kMissing, kFollowerInIsr}), row.follower_waits_for_missing);
    EXPECT_EQ(read_must_wait({row.search, kDamaged, kOtherFollower}), row.follower_waits_for_damaged);
    EXPECT_TRUE(read_must_wait({row.search, kDamaged, kFollowerInIsr})) << "markers would commit lost records";
    for (const ReadFacts::Reader reader : {kConsumer, kRecoveringLeader, kFollowerInIsr, kOtherFollower}) {
      EXPECT_FALSE(read_must_wait({row.search, kIntact, reader}));
      EXPECT_EQ(read_must_wait({row.search, kIntact, reader, /*uncertain_transactions=*/true}),
                reader == kConsumer && row.consumer_waits);
    }
  }
}

TEST(HealingRules, OnlyACompleteAttemptChangesTheSearch) {
  using A = AttemptFacts;
  using enum AttemptResult::Action;
  for (const A& facts : Combinations<A>()
                            .vary(&A::before, {kNoCopy, kUnanswered, kBlocked, kSearching})
                            .vary(&A::outcome, {kNoCopy, kUnanswered, kBlocked, kSearching})
                            .vary(&A::has_gap)
                            .vary(&A::new_findings)
                            .vary(&A::leader_differs)) {
    const AttemptResult result = judge_attempt(facts);
    ASSERT_EQ(result.action == kRepaired, !facts.has_gap);
    if (!facts.has_gap) continue;
    ASSERT_EQ(result.action == kRepeat, facts.new_findings || facts.outcome == kSearching);
    if (result.action == kRepeat) continue;
    ASSERT_EQ(result.action == kRecordAndRefill, facts.leader_differs);
    ASSERT_EQ(result.state, facts.before == kNoCopy && facts.outcome == kUnanswered ? kNoCopy : facts.outcome);
  }
}

TEST(HealingRules, AnAttemptIsSlowIfAReaderWaitsAfterTwoSeconds) {
  GapSearch search;
  search.on_finding(/*is_first=*/true, kSecondNs);
  EXPECT_FALSE(is_slow_attempt(search, 3 * kSecondNs));
  search.on_reader_refused();
  EXPECT_FALSE(is_slow_attempt(search, (3 * kSecondNs) - 1));
  EXPECT_TRUE(is_slow_attempt(search, 3 * kSecondNs));
  search.on_attempt_failed(kUnanswered, {2}, ignored_announcements);
  EXPECT_FALSE(is_slow_attempt(search, 3 * kSecondNs));
}

TEST(HealingRules, ALeaderStaysAtTheMinimumIsrUnlessCommitsOrReadersAreStuck) {
  using D = DamagedLeader;
  using enum Handover;
  for (const D& leader : Combinations<D>({.found_ns = 10 * kSecondNs})
                             .vary(&D::search, {kNoCopy, kUnanswered, kBlocked, kSearching})
                             .vary(&D::reader_waits)
                             .vary(&D::uncommitted_damage)
                             .vary(&D::can_rejoin)
                             .vary(&D::isr_size, {1, 2, 3})
                             .vary(&D::min_isr, {1, 2, 3})
                             .vary(&D::handover, {kNone, kKeepMinIsr, kToIntactCopy, kWithdraw})
                             .vary(&D::last_handover_ns, {0, 11 * kSecondNs})
                             .vary(&D::backoff_ns, {0, 60 * kSecondNs})
                             .vary(&D::now_ns, {(12 * kSecondNs) - 1, 12 * kSecondNs})) {
    const Handover kind = handover_for_repair(leader);
    const bool may_begin = leader.isr_size > 1 && leader.backoff_ns == 0 && leader.now_ns == 12 * kSecondNs;
    const bool stuck = leader.uncommitted_damage && leader.reader_waits && leader.search != kSearching &&
                       leader.isr_size >= leader.min_isr;
    // A slow repair causes one handover for each finding, and a blocked one causes them until it ends.
    const bool helps = leader.search == kBlocked || (leader.search != kNoCopy && leader.last_handover_ns == 0);
    ASSERT_EQ(kind == kWithdraw, may_begin && stuck && leader.handover != kWithdraw);
    const bool blocks_reader = leader.search == kBlocked && leader.reader_waits && leader.isr_size == leader.min_isr;
    ASSERT_EQ(kind == kToIntactCopy,
              may_begin && !stuck && blocks_reader && leader.can_rejoin && leader.handover < kToIntactCopy);
    ASSERT_EQ(kind == kKeepMinIsr,
              may_begin && !stuck && helps && leader.isr_size > leader.min_isr && leader.handover == kNone);
  }
}

}  // namespace
}  // namespace pelton::broker::healing_rules_test
