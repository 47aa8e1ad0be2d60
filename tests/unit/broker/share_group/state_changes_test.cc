// The initialization, alteration and deletion of a share group's state in the share coordinator.
#include "tests/unit/broker/share_group/share_fixture.h"

namespace pelton::broker::share_group::state_changes_test {
namespace {

using ShareStateChanges = ShareGroupTest;
using Starts = std::vector<std::pair<int32_t, int64_t>>;

// Returns the partition and the start offset of each call.
Starts starts_of(const std::vector<share::StateCall>& calls) {
  Starts starts;
  starts.reserve(calls.size());
  for (const share::StateCall& call : calls) starts.emplace_back(call.key.partition, call.state.start_offset);
  return starts;
}

ErrorCode fail_partition_one(const share::StateCall& call) {
  return call.key.partition == 1 ? ErrorCode::kCoordinatorNotAvailable : ErrorCode::kNone;
}

TEST_F(ShareStateChanges, CallsStartOnlyWhenTheirAnnouncementIsCommitted) {
  const Uuid topic = grow_topic("t", 2);
  send("a", 0, Names{"t"});
  end_turn();
  EXPECT_TRUE(share_states.pending.empty());
  commit();
  EXPECT_TRUE(has_partition(stored().initializing, topic, 1));
  const auto calls = complete();
  ASSERT_EQ(calls.size(), 2U);
  EXPECT_EQ(calls[1].operation, share::StateOperation::kInitialize);
  EXPECT_EQ(calls[1].key, (share::ShareKey{"g", topic, 1}));
  EXPECT_EQ(calls[1].state.state_epoch, 2);
  EXPECT_EQ(calls[1].state.start_offset, -1);
  EXPECT_TRUE(stored().initializing.empty());
}

TEST_F(ShareStateChanges, FailedPartitionIsRetriedLaterWithAHigherEpoch) {
  const Uuid topic = grow_topic("t", 2);
  join("a");
  share_states.complete(fail_partition_one);
  beat("a");
  EXPECT_EQ(assigned("a"), (Partitions{{topic, 0}}));
  EXPECT_TRUE(share_states.pending.empty());
  wait_ms(1'000);
  beat("a");
  const auto calls = complete();
  ASSERT_EQ(calls.size(), 1U);
  EXPECT_EQ(calls[0].key.partition, 1);
  EXPECT_GT(calls[0].state.state_epoch, 3);
  beat("a");
  EXPECT_EQ(assigned("a").size(), 2U);
}

TEST_F(ShareStateChanges, UnavailableCoordinatorEndsALargeChangeEarly) {
  grow_topic("t", 1'000);
  join("a");
  complete(ErrorCode::kCoordinatorNotAvailable);
  EXPECT_TRUE(share_states.pending.empty());
  EXPECT_TRUE(stored().initialized.empty());
}

TEST_F(ShareStateChanges, NewCoordinatorRepeatsAnInitializationAndFencesTheOldOne) {
  grow_topic("t", 1);
  join("a");
  start();
  const auto old_calls = complete();
  EXPECT_TRUE(stored().initialized.empty());
  beat("a");
  const auto new_calls = complete();
  ASSERT_EQ(new_calls.size(), 1U);
  EXPECT_EQ(new_calls[0].state.start_offset, -1);
  EXPECT_GT(new_calls[0].state.state_epoch, old_calls.at(0).state.state_epoch);
}

TEST_F(ShareStateChanges, LoadAssignsWhatWasInitializedBeforeTheCrash) {
  grow_topic("t", 2);
  join("a");
  complete();
  start();
  wait_ms(1'000);
  beat("a");
  EXPECT_EQ(assigned("a").size(), 2U);
  EXPECT_TRUE(share_states.pending.empty());
}

TEST_F(ShareStateChanges, OnlyNewPartitionsAreInitializedAndTheyCostOneEpoch) {
  consume(2);
  wait_ms(2'000);
  grow_topic("t", 3);
  EXPECT_EQ(beat("a").member_epoch, 3);
  const auto calls = complete();
  ASSERT_EQ(calls.size(), 1U);
  EXPECT_EQ(calls[0].key.partition, 2);
  EXPECT_EQ(beat("a").member_epoch, 4);
  EXPECT_EQ(assigned("a").size(), 3U);
  beat("a");
  EXPECT_EQ(group().epoch(), 4);
}

TEST_F(ShareStateChanges, AddedPartitionStartsAtZeroInEveryAttempt) {
  consume(1);
  grow_topic("t", 3);
  beat("a");
  EXPECT_EQ(starts_of(share_states.complete(fail_partition_one)), (Starts{{1, 0}, {2, 0}}));
  wait_ms(1'000);
  beat("a");
  EXPECT_EQ(starts_of(complete(ErrorCode::kCoordinatorNotAvailable)), (Starts{{1, 0}}));
  start();
  beat("a");
  EXPECT_EQ(starts_of(complete()), (Starts{{1, 0}}));
}

TEST_F(ShareStateChanges, PartitionAddedDuringTheFirstInitializationStartsAtZeroUnlikeARetriedOne) {
  grow_topic("t", 2);
  join("a");
  grow_topic("t", 3);
  share_states.complete(fail_partition_one);
  wait_ms(1'000);
  beat("a");
  EXPECT_EQ(starts_of(complete()), (Starts{{1, -1}, {2, 0}}));
  EXPECT_TRUE(group().transient.first_partition_counts.empty());
}

TEST_F(ShareStateChanges, PartitionAddedWithoutASubscriberStartsAtZeroUnlikeANewTopic) {
  consume(1);
  leave("a");
  grow_topic("t", 2);
  grow_topic("u", 1);
  start();
  join("b", {"t", "u"});
  EXPECT_EQ(starts_of(complete()), (Starts{{1, 0}, {0, -1}}));
}

TEST_F(ShareStateChanges, SlowInitializationDelaysATargetOnlyForOneHeartbeatInterval) {
  consume(2);
  grow_topic("t", 3);
  join("b");
  wait_ms(5'000);
  beat("b");
  EXPECT_EQ(assigned("b").size(), 1U);
}

TEST_F(ShareStateChanges, DeletedTopicIsForgottenAndItsSuccessorIsInitialized) {
  const Uuid first = consume(1);
  grow_topic("t", 2);
  beat("a");
  delete_topic("t");
  pass_ms(5);
  complete();  // This result arrives after the topic was forgotten.
  EXPECT_TRUE(stored().empty());
  const Uuid second = grow_topic("t", 1);
  ASSERT_NE(first, second);
  beat("a");
  EXPECT_TRUE(assigned("a").empty());
  EXPECT_EQ(starts_of(complete()), (Starts{{0, -1}}));
  beat("a");
  EXPECT_EQ(assigned("a"), (Partitions{{second, 0}}));
}

TEST_F(ShareStateChanges, AlterationCreatesTheGroupAndMembersKeepItsOffsets) {
  const Uuid topic = grow_topic("t", 2);
  Outcome altered;
  shares().alter_offsets("g", {{.topic_id = topic, .partition = 1, .start_offset = 7}}, altered.callback());
  commit();
  EXPECT_EQ(join("a").status.error, ErrorCode::kCoordinatorLoadInProgress);
  EXPECT_EQ(complete().at(0).state.start_offset, 7);
  EXPECT_EQ(altered.error, ErrorCode::kNone);
  join("a");
  EXPECT_EQ(starts_of(complete()), (Starts{{0, 0}}));
}

TEST_F(ShareStateChanges, AlterationsNeedAnEmptyIdleGroupAndRaiseTheStateEpoch) {
  const Uuid topic = consume(1);
  const std::vector<PartitionCall> reset{{.topic_id = topic, .start_offset = 0}};
  Outcome with_member, first, concurrent, second;
  shares().alter_offsets("g", reset, with_member.callback());
  EXPECT_EQ(with_member.error, ErrorCode::kNonEmptyGroup);
  leave("a");
  shares().alter_offsets("g", reset, first.callback());
  shares().delete_state("g", {&topic, 1}, concurrent.callback());
  EXPECT_EQ(concurrent.error, ErrorCode::kCoordinatorLoadInProgress);
  commit();
  const int32_t first_epoch = complete(ErrorCode::kFencedStateEpoch).at(0).state.state_epoch;
  EXPECT_EQ(first.results, std::vector{ErrorCode::kFencedStateEpoch});
  EXPECT_TRUE(has_partition(stored().initialized, topic, 0));
  shares().alter_offsets("g", reset, second.callback());
  commit();
  EXPECT_GT(complete().at(0).state.state_epoch, first_epoch);
}

TEST_F(ShareStateChanges, UnloadingEndsAChangeExactlyOnce) {
  const Uuid topic = grow_topic("t", 1);
  for (const bool announced : {false, true}) {
    Outcome altered;
    shares().alter_offsets("g", {{.topic_id = topic}}, altered.callback());
    if (announced) commit();
    start();
    EXPECT_EQ(altered.error, ErrorCode::kNotCoordinator);
    EXPECT_EQ(complete().size(), announced ? 1U : 0U);
  }
}

TEST_F(ShareStateChanges, GroupIsDeletedOnlyAfterAllOfItsState) {
  const Uuid topic = consume(2);
  group::Done with_member, failed, deleted;
  coordinator->delete_group_and_state("g", with_member);
  EXPECT_EQ(with_member.result, ErrorCode::kNonEmptyGroup);
  leave("a");
  coordinator->delete_group_and_state("g", failed);
  commit();
  share_states.complete(fail_partition_one);
  commit();
  EXPECT_EQ(failed.result, ErrorCode::kCoordinatorNotAvailable);

  start();
  EXPECT_TRUE(stored().deleting.contains(topic));
  coordinator->delete_group_and_state("g", deleted);
  commit();
  const auto calls = share_states.complete();
  ASSERT_EQ(calls.size(), 2U);
  EXPECT_EQ(calls[0].operation, share::StateOperation::kDelete);
  EXPECT_FALSE(deleted.result);
  commit();
  EXPECT_EQ(deleted.result, ErrorCode::kNone);
  start();
  EXPECT_EQ(coordinator->find_group("g"), nullptr);
}

TEST_F(ShareStateChanges, TopicWhoseDeletionFailedIsInitializedAgain) {
  const Uuid topic = consume(2);
  leave("a");
  Outcome deleted;
  shares().delete_state("g", {&topic, 1}, deleted.callback());
  commit();
  share_states.complete(fail_partition_one);
  EXPECT_EQ(join("a").assignment, assignor::Assignment{});
  EXPECT_EQ(starts_of(complete()), (Starts{{0, -1}, {1, -1}}));
  EXPECT_TRUE(stored().deleting.empty());
}

}  // namespace
}  // namespace pelton::broker::share_group::state_changes_test
