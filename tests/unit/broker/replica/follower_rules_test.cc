// Tests the rules for when a follower fetches and what a truncation keeps.
#include "broker/replica/rules/follower_rules.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

#include "tests/unit/broker/replica/enumeration.h"

namespace pelton::broker::follower_rules_test {
namespace {

using namespace enumeration;

TEST(FollowerRules, ACopyFetchesOnlyUnderTheRightId) {
  using A = FollowerAssignment;
  for (A facts : Combinations<A>({.home = kHomeId})
                     .vary(&A::verified)
                     .vary(&A::in_isr)
                     .vary(&A::directory, {kHomeId, withdrawn_id(kHomeId), withdrawn_id(kSecondDirectoryId),
                                           kUnmountedId, kIncompleteDirectoryId})) {
    facts.withdrawn = is_online_id(withdrawn_id(facts.directory));
    const FollowerMode mode = follower_mode(facts);
    const bool incomplete = facts.directory == kIncompleteDirectoryId;
    ASSERT_EQ(mode == FollowerMode::kIncomplete, incomplete);
    ASSERT_EQ(mode == FollowerMode::kFetching, facts.verified && !facts.withdrawn && !incomplete);
    ASSERT_EQ(mode == FollowerMode::kWithdrawn,
              facts.verified && !facts.in_isr && facts.directory == withdrawn_id(kHomeId));
  }
}

TEST(FollowerRules, NoFetchPassesTheFence) {
  using F = FollowerFacts;
  using enum FetchFence::State;
  using Need = RefillNeed::State;
  for (const F& facts : Combinations<F>()
                            .vary(&F::mode, {FollowerMode::kFetching, FollowerMode::kWaiting, FollowerMode::kWithdrawn,
                                             FollowerMode::kIncomplete})
                            .vary(&F::catching_up)
                            .vary(&F::fence, {kNeverFetched, kFetching, kStopping, kStopped, kFenced})
                            .vary(&F::need, {Need::kNone, Need::kCopiesDiffer, Need::kMissedDeletions})
                            .vary(&F::retired)
                            .vary(&F::log_usable)
                            .vary(&F::writer_busy)) {
    const FollowerStep step = next_follower_step(facts);
    const bool works =
        !facts.retired && facts.log_usable && facts.fence <= kFetching && facts.need != Need::kMissedDeletions;
    ASSERT_EQ(step == FollowerStep::kFetch, works && (facts.mode == FollowerMode::kFetching ||
                                                      (facts.mode == FollowerMode::kIncomplete && facts.catching_up)));
    ASSERT_EQ(step == FollowerStep::kFollowLogStart,
              works && facts.mode == FollowerMode::kWithdrawn && !facts.writer_busy);
    ASSERT_EQ(step == FollowerStep::kConfirmStop, facts.fence == kStopping && !facts.retired && !facts.writer_busy);
  }
}

TEST(FollowerRules, TheConnectionForCopiesNeverCarriesAnOffsetThatCounts) {
  using enum FetchLane;
  using L = FollowerLog;
  using F = LaneFacts;
  for (const L& log : Combinations<L>({.end = 10})
                          .vary(&L::leader_high_watermark, {-1, 9, 10, 11})
                          .vary(&L::synced_topic)
                          .vary(&L::in_isr)) {
    for (const F& facts : Combinations<F>({.log = log})
                              .vary(&F::current, {kSynced, kPageCache, kCopy})
                              .vary(&F::lag_responses, {0.1, 1.0, 1.1, 4.0, 4.1, 1e6})
                              .vary(&F::rejoins, {0, 1, 40})) {
      const bool is_behind = !log.in_isr && log.leader_high_watermark == 11;
      const bool is_far = facts.lag_responses > (facts.rejoins == 0 ? 1 : 4) && facts.rejoins < 40;
      const FetchLane live = log.synced_topic ? kSynced : kPageCache;
      ASSERT_EQ(choose_lane(facts), is_behind && (is_far || facts.current == kCopy) ? kCopy : live);
    }
  }
}

TEST(FollowerRules, ACopyCatchesUpWithBothTheLogEndAndTheHighWatermark) {
  using C = CatchUpFacts;
  for (const C& facts : Combinations<C>({.end = 10})
                            .vary(&C::required_end, {-1, 10, 11})
                            .vary(&C::leader_high_watermark, {-1, 10, 11})) {
    const CatchUp result = judge_catch_up({}, facts);
    ASSERT_EQ(result.caught_up, facts.required_end == 10 && facts.leader_high_watermark == 10);
    ASSERT_EQ(result.behind,
              facts.leader_high_watermark == 11 || (facts.leader_high_watermark < 0 && facts.required_end == 11));
    ASSERT_TRUE(judge_catch_up({.sufficient_end = 10}, facts).caught_up);
    ASSERT_EQ(judge_catch_up({.sufficient_end = 11}, facts).caught_up, result.caught_up);
  }
}

TEST(FollowerRules, OnlyACopyThatNoCommitWaitsForHasALimit) {
  using R = RoomFacts;
  for (const R& facts : Combinations<R>({.max_bytes = 100, .end = 10})
                            .vary(&R::being_added)
                            .vary(&R::in_isr)
                            .vary(&R::keeps_up)
                            .vary(&R::leader_high_watermark, {-1, 9, 10, 11})
                            .vary(&R::log_bytes, {70, 100, 101})) {
    const bool is_behind = facts.leader_high_watermark == -1 || facts.leader_high_watermark == 11;
    const int64_t rest = facts.log_bytes == 70 ? 30 : 0;
    ASSERT_EQ(room_for_copy(facts), is_behind && !facts.in_isr && !facts.keeps_up ? rest : kUnlimitedRoom);
  }
}

TEST(FollowerRules, AnAddedReplicaWaitsForItsFirstLimit) {
  EXPECT_EQ(room_for_copy({.leader_high_watermark = 11, .log_bytes = 70}), kUnlimitedRoom);
  EXPECT_EQ(room_for_copy({.being_added = true, .leader_high_watermark = 11, .log_bytes = 70}), 0);
  EXPECT_GT(room_for_copy({.being_added = true}), 0);
  EXPECT_EQ(room_for_copy({.max_bytes = 0, .being_added = true}), 0);
}

TEST(FollowerRules, OnlyAPartialCopyRequestsTheLeadersEnd) {
  ReplicaCondition condition;
  EXPECT_FALSE(needs_required_end(condition.trust(), -1));
  condition.on_found_unverified(std::nullopt);
  EXPECT_TRUE(needs_required_end(condition.trust(), -1));
  EXPECT_FALSE(needs_required_end(condition.trust(), 0));
  condition.on_completed();
  EXPECT_FALSE(needs_required_end(condition.trust(), -1));
}

TEST(FollowerRules, ATruncationKeepsWhatMayHaveBeenAcknowledged) {
  using C = CutFacts;
  for (const C& facts : Combinations<C>({.high_watermark = 10})
                            .vary(&C::offset, {9, 10, 11})
                            .vary(&C::confirmed)
                            .vary(&C::damage_follows)) {
    const storage::KeepCut keep = keep_for_cut(facts);
    ASSERT_EQ(keep == storage::KeepCut::kCommitted, facts.offset == 9);
    ASSERT_EQ(keep == storage::KeepCut::kNothing, facts.offset > 9 && facts.confirmed && !facts.damage_follows);
  }
  EXPECT_EQ(divergence_offset(-1, 7), 7);
  EXPECT_EQ(divergence_offset(5, 7), 5);
  EXPECT_EQ(divergence_offset(9, 7), 7);
}

}  // namespace
}  // namespace pelton::broker::follower_rules_test
