// The leader's rules for the high watermark and for ISR changes.

#include "broker/replica/partition/isr_state.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include "broker/replica/isr/leader_isolation.h"

namespace pelton::broker::isr_state_test {
namespace {

using proto::ErrorCode;
using Members = std::vector<IsrMember>;
using enum IsrState::Outcome;

constexpr uint64_t kLagNs = 30'000'000'000;

// Broker 1 leads from offset 10 on. The epoch of broker N is 100 + N.
class IsrStateTest : public ::testing::Test {
 protected:
  void lead(const std::vector<int32_t>& isr) {
    for (const int32_t id : info_.replicas) brokers_[id] = {.id = id, .epoch = 100 + id, .fenced = false};
    publish(isr);
    state_.start(end_, end_, now_ns_);
  }
  void publish(const std::vector<int32_t>& isr) {
    info_.isr = isr;
    ++info_.partition_epoch;
    state_.apply(info_, min_isr_, now_ns_);
  }
  void write(int64_t end) { state_.on_written(end_ = end, now_ns_); }
  void fetch(int32_t id, int64_t offset, int64_t start = 0) {
    state_.on_fetch({id, brokers_[id].epoch, offset, start}, context());
  }
  IsrState::Outcome respond(ErrorCode error, const std::vector<int32_t>& isr = {}) {
    return state_.on_response(error, isr, state_.version().partition_epoch + 1, now_ns_);
  }
  // Broker 3 is proposed at offset 10, and then falls behind for longer than the lag time.
  void propose_third() {
    lead({1, 2});
    fetch(3, 10);
    ASSERT_TRUE(state_.propose_expansion(3, 10, context()));
    write(20);
    now_ns_ += 2 * kLagNs;
    fetch(2, 20);
  }
  [[nodiscard]] IsrContext context() const { return {brokers_, now_ns_, kLagNs}; }
  [[nodiscard]] int64_t committed() const { return state_.committed_end(end_, context()); }
  [[nodiscard]] Members proposal() const { return {state_.proposal().begin(), state_.proposal().end()}; }

  BrokersById brokers_;
  PartitionInfo info_{.leader = 1, .replicas = {1, 2, 3}};
  int32_t min_isr_ = 1;
  uint64_t now_ns_ = 0;
  int64_t end_ = 10;
  IsrState state_{1};
};

TEST_F(IsrStateTest, CommitsWhatEveryMemberHas) {
  lead({1, 2, 3});
  fetch(2, 10);
  EXPECT_EQ(committed(), -1);
  fetch(3, 8);
  EXPECT_EQ(committed(), 8);
  EXPECT_EQ(state_.committed_end(5, context()), 5);
  state_.start(10, 10, now_ns_);
  EXPECT_EQ(committed(), -1);
}

TEST_F(IsrStateTest, CommitsNothingBelowTheMinimumEvenWithAPendingMember) {
  min_isr_ = 5;
  propose_third();
  EXPECT_EQ(state_.min_isr(), 3U);
  EXPECT_EQ(committed(), -1);
  EXPECT_EQ(respond(ErrorCode::kNone, {1, 2, 3}), kAccepted);
  EXPECT_EQ(committed(), 10);
}

TEST_F(IsrStateTest, WaitsForAnEligibleReplicaThatKeepsUp) {
  lead({1});
  fetch(2, 10);
  write(20);
  EXPECT_EQ(committed(), 10);
  brokers_[2].fenced = true;
  EXPECT_EQ(committed(), 20);
  brokers_[2].fenced = false;
  now_ns_ += kLagNs + 1;
  EXPECT_EQ(committed(), 20);
}

TEST_F(IsrStateTest, AnIdleFollowerLagsOnlyFromTheNextWrite) {
  lead({1, 2});
  fetch(2, 10);
  EXPECT_TRUE(state_.is_settled(2));
  now_ns_ += 10 * kLagNs;
  EXPECT_FALSE(state_.propose_shrink(context()));
  write(11);
  now_ns_ += kLagNs;
  write(12);
  EXPECT_FALSE(state_.propose_shrink(context()));
  ++now_ns_;
  EXPECT_TRUE(state_.propose_shrink(context()));
}

TEST_F(IsrStateTest, KeepsAFollowerThatIsAlwaysOneFetchBehind) {
  lead({1, 2, 3});
  for (int64_t round = 1; round <= 9; ++round) {
    now_ns_ += kLagNs / 3;
    write(end_ + 10);
    write(end_ + 10);
    fetch(2, end_ - 20);
    fetch(3, round);
  }
  ASSERT_TRUE(state_.propose_shrink(context()));
  EXPECT_EQ(proposal(), (Members{{1, -1}, {2, 102}}));
  EXPECT_FALSE(state_.propose_shrink(context()));
  EXPECT_EQ(committed(), 9) << "the removal is only pending";
  EXPECT_EQ(respond(ErrorCode::kNone, {1, 2}), kAccepted);
  EXPECT_EQ(committed(), end_ - 20);
}

TEST_F(IsrStateTest, AMemberIsAsCurrentAsTheEndThatItAcknowledges) {
  constexpr uint64_t kStepNs = kLagNs / 100;
  // Broker 2 is 90% of the lag time behind, and broker 3 110%.
  lead({1, 2, 3});
  bool removed = false;
  for (int64_t step = 1; step <= 500; ++step) {
    now_ns_ += kStepNs;
    write(10 + step);
    fetch(2, 10 + std::max<int64_t>(step - 90, 0));
    fetch(3, 10 + std::max<int64_t>(step - 110, 0));
    if (!state_.propose_shrink(context())) continue;
    ASSERT_EQ(proposal(), (Members{{1, -1}, {2, 102}}));
    ASSERT_EQ(respond(ErrorCode::kNone, {1, 2}), kAccepted);
    removed = true;
  }
  EXPECT_TRUE(removed);
}

TEST_F(IsrStateTest, CommitsWaitForAJoiningFollowerOnlyOnceItAcknowledgesWhatWasAllSent) {
  lead({1, 2});
  const auto fetch_third = [&](int64_t offset, int64_t sent) {
    now_ns_ += 1000;
    write(end_ + 10);
    fetch(2, end_);
    state_.on_fetch({3, 103, offset, 0, sent}, context());
    return committed();
  };
  // It copies a backlog, and passes the leader's earlier ends on the way.
  for (const int64_t offset : {5, 15, 25}) EXPECT_EQ(fetch_third(offset, offset), end_);
  EXPECT_EQ(fetch_third(26, 40), 50) << "what was sent does not count";
  EXPECT_EQ(fetch_third(30, 50), 60);
  EXPECT_EQ(fetch_third(40, 60), 40);
}

TEST_F(IsrStateTest, OnlyTheSameStreamCannotTakeAnAcknowledgementBack) {
  lead({1, 2});
  state_.on_fetch({.id = 2, .broker_epoch = 102, .end_offset = 10, .connection = 7}, context());
  EXPECT_TRUE(state_.is_overtaken({.id = 2, .end_offset = 9, .connection = 7, .continues_stream = true}));
  EXPECT_FALSE(state_.is_overtaken({.id = 2, .end_offset = 10, .connection = 7, .continues_stream = true}));
  EXPECT_FALSE(state_.is_overtaken({.id = 2, .end_offset = 9, .connection = 8, .continues_stream = true}));
  EXPECT_FALSE(state_.is_overtaken({.id = 2, .end_offset = 9, .connection = 7}));
}

TEST_F(IsrStateTest, AdmitsOnlyACompleteAndEligibleReplica) {
  lead({1});
  write(20);
  fetch(2, 9);
  EXPECT_FALSE(state_.propose_expansion(2, 5, context())) << "below the start of the epoch";
  fetch(2, 14);
  EXPECT_FALSE(state_.propose_expansion(2, 15, context())) << "below the high watermark";
  for (bool* flag : {&brokers_[2].fenced, &brokers_[2].shutting_down}) {
    *flag = true;
    EXPECT_FALSE(state_.propose_expansion(2, 14, context()));
    *flag = false;
  }
  ++brokers_[2].epoch;
  EXPECT_FALSE(state_.propose_expansion(2, 14, context())) << "restarted since its fetch";
  fetch(2, 14);
  EXPECT_TRUE(state_.propose_expansion(2, 14, context()));
}

TEST_F(IsrStateTest, AProposalKeepsTheEpochOfAFollowerThatIsWipedMeanwhile) {
  propose_third();
  brokers_[3].epoch = 200;
  fetch(3, 0);
  EXPECT_EQ(proposal().back(), (IsrMember{3, 103}));
  EXPECT_EQ(state_.check_follower(3, 103, brokers_), ErrorCode::kNotLeaderOrFollower);
  EXPECT_EQ(respond(ErrorCode::kIneligibleReplica), kRejected);
  EXPECT_EQ(committed(), 20);
  fetch(3, 20);
  EXPECT_FALSE(state_.propose_expansion(3, 20, context()));
  now_ns_ += IsrState::kRejectionBackoffNs;
  EXPECT_TRUE(state_.propose_expansion(3, 20, context()));
}

TEST_F(IsrStateTest, AProposalWithAnUnknownOutcomeStaysPendingUntilTheEpochChanges) {
  propose_third();
  using enum ErrorCode;
  for (auto error : {kInvalidUpdateVersion, kFencedLeaderEpoch, kUnknownTopicId, kInvalidRequest, kNewLeaderElected}) {
    EXPECT_EQ(respond(error), kAwaitMetadata);
  }
  for (auto error : {kNotController, kStaleBrokerEpoch, kUnknownServerError}) EXPECT_EQ(respond(error), kRetry);
  EXPECT_EQ(respond(kNone, {2}), kAwaitMetadata) << "without the leader";
  EXPECT_EQ(respond(kNone, {1, 9}), kAwaitMetadata) << "with a stranger";
  state_.apply(info_, min_isr_, now_ns_);
  EXPECT_EQ(committed(), 10);
  publish({1, 2});
  EXPECT_EQ(committed(), 20);
}

TEST_F(IsrStateTest, IgnoresMetadataThatIsOlderThanAResponse) {
  propose_third();
  respond(ErrorCode::kNone, {1, 2, 3});
  state_.apply(info_, min_isr_, now_ns_);
  EXPECT_TRUE(state_.in_isr(3));
  EXPECT_FALSE(state_.propose_shrink(context())) << "a new member gets one lag time";
}

TEST_F(IsrStateTest, AnAdmissionCanCompleteAReassignment) {
  info_.extra = std::make_shared<PartitionExtra>(PartitionExtra{.adding_replicas = {3}});
  propose_third();
  EXPECT_FALSE(state_.under_replicated());
  EXPECT_EQ(respond(ErrorCode::kNone, {1, 3}), kAccepted);
  info_.extra = nullptr;
  info_.replicas = {1, 3};
  publish({1, 3});
  EXPECT_EQ(state_.check_follower(2, 102, brokers_), ErrorCode::kUnknownLeaderEpoch);
  publish({1});
  EXPECT_TRUE(state_.under_replicated());
}

TEST_F(IsrStateTest, EndsTheRecoveryStateBeforeItExpands) {
  info_.extra = std::make_shared<PartitionExtra>(PartitionExtra{.leader_recovery_state = 1});
  lead({1});
  fetch(2, 10);
  EXPECT_FALSE(state_.propose_expansion(2, 10, context()));
  ASSERT_TRUE(state_.propose_recovery(context()));
  EXPECT_EQ(proposal(), (Members{{1, -1}}));
  respond(ErrorCode::kNone, {1});
  EXPECT_FALSE(state_.propose_recovery(context()));
  EXPECT_TRUE(state_.propose_expansion(2, 10, context()));
}

TEST_F(IsrStateTest, TheLowWatermarkCoversEveryLiveReplica) {
  lead({1, 2});
  fetch(2, 10, 5);
  fetch(3, 10, 2);
  EXPECT_EQ(state_.low_watermark(7, brokers_), 2);
  brokers_[3].fenced = true;
  EXPECT_EQ(state_.low_watermark(7, brokers_), 5);
}

TEST_F(IsrStateTest, FindsTheFollowerThatAloneHoldsBackARecord) {
  info_.replicas = {1, 2, 3, 4};
  lead({1, 2, 3, 4});
  write(13);
  for (int64_t ends = 0; ends < 256; ++ends) {
    const std::array<int64_t, 4> end = {10 + (ends % 4), 10 + (ends / 4 % 4), 10 + (ends / 16 % 4), 10 + (ends / 64)};
    for (const int32_t id : {2, 3, 4}) fetch(id, end[static_cast<size_t>(id - 1)]);
    std::array<int64_t, 4> sorted = end;
    std::ranges::sort(sorted);
    const StallFacts facts = state_.stall_facts(end[0], 10, context());
    const bool alone = sorted[0] < sorted[1] && sorted[0] != end[0];
    ASSERT_EQ(may_continue_without(facts), alone) << ends;
    if (!alone) continue;
    EXPECT_EQ(end[static_cast<size_t>(facts.follower - 1)], sorted[0]);
    EXPECT_EQ(facts.others_end, sorted[1]);
    EXPECT_EQ(facts.remaining, 3U);
  }
}

TEST_F(IsrStateTest, AStalledFollowerHoldsBackCommitsUntilItsRemovalAndFromItsNextProposal) {
  lead({1, 2, 3});
  for (const bool by_metadata : {false, true}) {
    const int64_t before = end_;
    fetch(3, before);
    write(before + 10);
    fetch(2, end_);
    ASSERT_TRUE(state_.propose_removal({.follower = 3, .limit_ns = 1}, context()));
    EXPECT_EQ(proposal(), (Members{{1, -1}, {2, 102}}));
    EXPECT_EQ(committed(), before);
    if (by_metadata) {
      info_.partition_epoch = state_.version().partition_epoch;
      publish({1, 2});
    } else {
      EXPECT_EQ(respond(ErrorCode::kNone, {1, 2}), kAccepted);
    }
    fetch(3, end_);
    state_.advance_probation(3, end_, 1, now_ns_);
    write(end_ + 10);
    fetch(2, end_);
    EXPECT_EQ(committed(), end_) << "the follower has caught up, but is ignored";
    now_ns_ += Probation::kFirstWaitNs;
    EXPECT_FALSE(state_.propose_expansion(3, end_, context())) << "it is below the high watermark";
    fetch(3, end_);
    ASSERT_TRUE(state_.propose_expansion(3, end_, context()));
    write(end_ + 10);
    fetch(2, end_);
    EXPECT_EQ(committed(), end_ - 10);
    EXPECT_EQ(respond(ErrorCode::kNone, {1, 2, 3}), kAccepted);
  }
}

TEST_F(IsrStateTest, ARejectedRemovalChangesNothing) {
  lead({1, 2, 3});
  fetch(3, 10);
  write(20);
  fetch(2, 20);
  ASSERT_TRUE(state_.propose_removal({.follower = 3}, context()));
  EXPECT_EQ(respond(ErrorCode::kIneligibleReplica), kRejected);
  EXPECT_FALSE(state_.pending_removal());
  EXPECT_EQ(committed(), 10);
}

TEST_F(IsrStateTest, AStalledFollowerOutsideTheIsrIsIgnoredWithoutAProposal) {
  lead({1, 2});
  fetch(3, 10);
  write(20);
  fetch(2, 20);
  const StallFacts facts = state_.stall_facts(20, 10, context());
  EXPECT_TRUE(may_continue_without(facts));
  EXPECT_FALSE(state_.propose_removal({.follower = facts.follower}, context()));
  EXPECT_EQ(committed(), 20);
  state_.forget_probations();
  EXPECT_EQ(committed(), 10);
}

TEST_F(IsrStateTest, RepeatsTheIsrOnceInEachPartitionEpoch) {
  lead({1});
  ASSERT_TRUE(state_.propose_repetition(context()));
  EXPECT_EQ(proposal(), (Members{{1}}));
  EXPECT_EQ(state_.on_response(ErrorCode::kNone, std::array{1}, info_.partition_epoch, now_ns_), kAccepted);
  EXPECT_FALSE(state_.propose_repetition(context()));
  publish({1});
  EXPECT_TRUE(state_.propose_repetition(context()));
}

class IsolationTest : public IsrStateTest {
 protected:
  static constexpr uint64_t kFetchWaitNs = 500'000'000;

  // The followers in the ISR fetch once, and then miss a write.
  void cut_off(const std::vector<int32_t>& isr, int32_t min_isr = 2) {
    min_isr_ = min_isr;
    lead(isr);
    for (const int32_t id : isr) fetch(id, 10);
    write(20);
    now_ns_ += kLagNs;
    horizon_ = {.dead_since_ns = now_ns_ - (kLagNs / 2), .exact = true};
  }
  void shrink(const std::vector<int32_t>& eligible) {
    info_.extra = std::make_shared<PartitionExtra>(PartitionExtra{.eligible_leader_replicas = eligible});
    publish({1});
  }
  [[nodiscard]] Isolation judge() const {
    return judge_isolation(state_, contacts_, context(),
                           {.high_watermark = 10, .horizon = horizon_, .fetch_wait_ns = kFetchWaitNs});
  }

  FollowerContacts contacts_;
  FencingHorizon horizon_;
};

TEST_F(IsolationTest, ShrinksTheIsrFirst) {
  cut_off({1, 2, 3});
  EXPECT_EQ(judge(), Isolation::kNone);
  shrink({2, 3});
  EXPECT_EQ(judge(), Isolation::kHandOver);
}

TEST_F(IsolationTest, AnyFetchOfAnyFollowerRestartsTheSilence) {
  cut_off({1, 2, 3});
  shrink({2, 3});
  contacts_.record(4, now_ns_);
  EXPECT_EQ(judge(), Isolation::kHandOver);
  contacts_.record(3, now_ns_);
  now_ns_ += kLagNs - 1;
  horizon_.dead_since_ns = now_ns_;
  EXPECT_EQ(judge(), Isolation::kNone);
  ++now_ns_;
  EXPECT_EQ(judge(), Isolation::kHandOver);
}

TEST_F(IsolationTest, AReturningDirectoryRestartsTheSilence) {
  cut_off({1, 2, 3});
  const Uuid directory{{7}};
  brokers_[2].directories = {directory};
  info_.extra = std::make_shared<PartitionExtra>(
      PartitionExtra{.eligible_leader_replicas = {2, 3}, .directories = {Uuid{}, directory, Uuid{}}});
  publish({1});
  EXPECT_EQ(judge(), Isolation::kNone);
}

TEST_F(IsolationTest, WaitsUntilTheControllerWouldHaveFencedDeadFollowers) {
  cut_off({1, 2, 3});
  shrink({2, 3});
  for (const uint64_t dead_since_ns : {uint64_t{0}, kFetchWaitNs}) {
    horizon_.dead_since_ns = dead_since_ns;
    EXPECT_EQ(judge(), Isolation::kNone);
  }
  ++horizon_.dead_since_ns;
  EXPECT_EQ(judge(), Isolation::kHandOver);
  horizon_.exact = false;
  EXPECT_EQ(judge(), Isolation::kKeepLeading);
}

TEST_F(IsolationTest, NeedsTwoSilentFollowersThatRun) {
  cut_off({1, 2, 3});
  shrink({2, 3});
  brokers_[2].fenced = true;
  EXPECT_EQ(judge(), Isolation::kKeepLeading);
  brokers_[3].fenced = true;
  EXPECT_EQ(judge(), Isolation::kNone);
}

TEST_F(IsolationTest, KeepsAcknowledgedRecordsThatAnyEligibleReplicaLacks) {
  cut_off({1, 2, 3});
  state_.on_acknowledged(15);
  fetch(2, 15);
  shrink({2, 3});
  EXPECT_EQ(judge(), Isolation::kKeepLeading);
  shrink({2});
  EXPECT_EQ(judge(), Isolation::kHandOver);
}

TEST_F(IsolationTest, NeedsAnEligibleReplica) {
  cut_off({1, 2, 3});
  shrink({});
  EXPECT_EQ(judge(), Isolation::kKeepLeading);
  shrink({4});
  EXPECT_EQ(judge(), Isolation::kKeepLeading);
}

TEST_F(IsolationTest, DistrustsAnEligibleReplicaThatWasNeverInItsIsr) {
  cut_off({1, 2});
  shrink({2, 3});
  EXPECT_EQ(judge(), Isolation::kKeepLeading);
  shrink({2});
  EXPECT_EQ(judge(), Isolation::kHandOver);
}

TEST_F(IsolationTest, KeepsLeadingWithAMinimumOfOne) {
  cut_off({1, 2, 3}, 1);
  shrink({2, 3});
  EXPECT_EQ(judge(), Isolation::kKeepLeading);
}

TEST_F(IsolationTest, ASuccessorThatNoFollowerHasReachedKeepsLeading) {
  cut_off({1, 2, 3});
  ++info_.leader_epoch;
  shrink({2, 3});
  EXPECT_EQ(judge(), Isolation::kKeepLeading);
}

TEST_F(IsolationTest, OnlyAHandoverToEligibleReplicasOutlastsTheShrink) {
  cut_off({1, 2, 3});
  state_.set_handover(Handover::kWithdraw);
  publish({1, 2});
  EXPECT_TRUE(state_.handing_over());
  shrink({2});
  EXPECT_FALSE(state_.handing_over());
  state_.set_handover(Handover::kToEligibleReplica);
  shrink({2});
  EXPECT_EQ(state_.handover(), Handover::kToEligibleReplica);
  publish({1, 2});
  EXPECT_EQ(state_.handover(), Handover::kWithdraw);
}

}  // namespace
}  // namespace pelton::broker::isr_state_test
