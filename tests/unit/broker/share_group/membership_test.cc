// Members of share groups: epochs, sessions, limits and assignments.
#include <string>

#include "broker/coordinator/modern/metadata_hash.h"
#include "tests/unit/broker/share_group/share_fixture.h"

namespace pelton::broker::share_group::membership_test {
namespace {

using ShareMembership = ShareGroupTest;

TEST(ShareHeartbeatValidation, RejectsMalformedFields) {
  Names names{"t"};
  const proto::ShareGroupHeartbeatRequest valid{.group_id = "g", .member_id = "a", .subscribed_topic_names = names};
  const std::string long_id(37, 'x');
  std::vector<proto::ShareGroupHeartbeatRequest> invalid(6, valid);
  invalid[0].group_id = " ";
  invalid[1].member_id = "";
  invalid[2].member_id = long_id;
  invalid[3].rack_id = "";
  invalid[4].member_epoch = -2;
  invalid[5].subscribed_topic_names.reset();
  EXPECT_TRUE(validate_heartbeat(valid).ok());
  for (const auto& request : invalid) EXPECT_EQ(validate_heartbeat(request).error, ErrorCode::kInvalidRequest);
}

TEST_F(ShareMembership, FirstAssignmentWaitsForTheStateAndForNoInterval) {
  const Uuid topic = grow_topic("t", 2);
  const HeartbeatResult joined = join("a");
  EXPECT_EQ(joined.member_epoch, 2);
  EXPECT_EQ(joined.assignment, assignor::Assignment{});
  EXPECT_EQ(joined.heartbeat_interval_ms, 100);
  EXPECT_EQ(group().metadata_hash(), modern::group_hash(*snapshot, Names{"t"}));
  EXPECT_FALSE(beat("a").assignment);

  complete();
  const HeartbeatResult next = beat("a");
  EXPECT_EQ(next.member_epoch, 3);
  EXPECT_EQ(next.assignment, (assignor::Assignment{{topic, {0, 1}}}));
  EXPECT_EQ(next.heartbeat_interval_ms, 5'000);
}

TEST_F(ShareMembership, ShortHeartbeatsEndIfTheShareCoordinatorIsSlow) {
  grow_topic("t", 1);
  join("a");
  wait_ms(5'000);
  EXPECT_EQ(beat("a").heartbeat_interval_ms, 5'000);
}

TEST_F(ShareMembership, SteadyHeartbeatWritesNothing) {
  consume(2);
  const int64_t end = disk.next_offset;
  EXPECT_FALSE(beat("a").assignment);
  EXPECT_TRUE(join("a").assignment);
  EXPECT_EQ(disk.next_offset, end);
}

TEST_F(ShareMembership, SecondMemberReturnsWhenTheAssignmentIntervalEnds) {
  consume(1);
  wait_ms(300);
  const HeartbeatResult joined = join("b");
  EXPECT_EQ(joined.member_epoch, 3);
  EXPECT_EQ(joined.heartbeat_interval_ms, 700);
  wait_ms(700);
  EXPECT_EQ(beat("b").member_epoch, 4);
  beat("a");
  EXPECT_EQ(assigned("a"), assigned("b"));
}

TEST_F(ShareMembership, OnlyTheCurrentAndThePreviousEpochAreAccepted) {
  EXPECT_EQ(send("a", 1).status.error, ErrorCode::kGroupIdNotFound);
  consume(1);
  EXPECT_EQ(send("a", 2).member_epoch, 3);
  EXPECT_EQ(send("a", 1).status.error, ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(send("a", 4).status.error, ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(send("b", 3).status.error, ErrorCode::kUnknownMemberId);
  EXPECT_EQ(send("b", -1).status.error, ErrorCode::kUnknownMemberId);
}

TEST_F(ShareMembership, UnsubscribedTopicIsWithdrawnBeforeTheNextTarget) {
  consume(1);
  EXPECT_EQ(committed(send("a", 3, Names{"other"})).assignment, assignor::Assignment{});
  EXPECT_EQ(group().epoch(), 4);
  EXPECT_EQ(group().target_epoch(), 3);
}

TEST_F(ShareMembership, SessionOfTheGroupConfigExpiresAlsoAfterALoad) {
  set_group_config("share.session.timeout.ms", "50000");
  consume(2);
  join("b");
  start();
  wait_ms(49'000);
  beat("b");
  EXPECT_EQ(group().member_count(), 2U);
  wait_ms(2'000);
  ASSERT_EQ(group().find("a"), nullptr);
  beat("b");
  EXPECT_EQ(assigned("b").size(), 2U);
}

TEST_F(ShareMembership, FullGroupAdmitsOnlyItsMembers) {
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(join(std::to_string(i)).status.ok());
  EXPECT_EQ(join("late").status.error, ErrorCode::kGroupMaxSizeReached);
  EXPECT_TRUE(join("0").status.ok());
}

TEST_F(ShareMembership, MemoryLimitRejectsOnlyGrowthAndDeletionReleasesEverything) {
  consume(2);
  {
    MemoryCharge ballast(memory);
    ballast.set(memory.limit());
    EXPECT_EQ(join("b").status.error, ErrorCode::kCoordinatorLoadInProgress);
    EXPECT_TRUE(join("a").status.ok());
  }
  leave("a");
  group::Done deleted;
  coordinator->delete_group_and_state("g", deleted);
  commit();
  complete();
  EXPECT_EQ(deleted.result, ErrorCode::kNone);
  EXPECT_EQ(memory.used(), 0U);
}

TEST_F(ShareMembership, OnlyAnExistingGroupUsesTheLastQuarter) {
  MemoryCharge leftovers(memory);
  leftovers.set(memory.limit() / 4 * 3);
  EXPECT_EQ(join("a").status.error, ErrorCode::kCoordinatorLoadInProgress);
  leftovers.set(0);
  consume(1);
  leave("a");
  leftovers.set(memory.limit() / 4 * 3);
  EXPECT_TRUE(join("b").status.ok());
}

TEST_F(ShareMembership, MembersStayAliveWhileWritesAreRefused) {
  consume(1);
  log->too_few_replicas = true;
  const int64_t end = disk.next_offset;
  EXPECT_EQ(beat("a").member_epoch, 3);
  EXPECT_EQ(join("b").status.error, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(leave("a").status.error, ErrorCode::kCoordinatorNotAvailable);
  wait_ms(60'000);
  EXPECT_EQ(disk.next_offset, end);
  log->too_few_replicas = false;
  wait_ms(2'000);
  EXPECT_TRUE(group().empty());
}

TEST_F(ShareMembership, TargetFromAWorkerIsNotStoredWhileWritesAreRejected) {
  grow_topic("t", 5'000);
  join("a");
  while (!share_states.pending.empty()) complete();
  beat("a");
  ASSERT_EQ(environment.jobs.size(), 1U);
  log->too_few_replicas = true;
  environment.run_jobs();
  EXPECT_LT(group().target_epoch(), group().epoch());
  EXPECT_TRUE(beat("a").status.ok());

  log->too_few_replicas = false;
  beat("a");
  environment.run_jobs();
  EXPECT_EQ(group().target_epoch(), group().epoch());
}

TEST_F(ShareMembership, LargeTargetIsComputedOnAWorkerAndSurvivesChanges) {
  grow_topic("t", 5'000);
  join("a");
  join("b");
  while (!share_states.pending.empty()) {
    EXPECT_LE(share_states.pending.size(), StateCalls::kMaxInFlight);
    complete();
  }
  beat("a");
  beat("b");
  ASSERT_EQ(environment.jobs.size(), 1U);
  leave("b");
  environment.run_jobs();
  EXPECT_FALSE(group().targets().contains("b"));
  beat("a");
  EXPECT_EQ(assigned("a").size(), 2'500U);

  wait_ms(1'000);
  beat("a");
  ASSERT_EQ(environment.jobs.size(), 1U);
  start();
  environment.run_jobs();  // The job belongs to the previous coordinator.
  EXPECT_LT(group().target_epoch(), group().epoch());
  beat("a");
  environment.run_jobs();
  beat("a");
  EXPECT_EQ(assigned("a").size(), 5'000U);
}

TEST_F(ShareMembership, GroupTypesExcludeEachOther) {
  int16_t partition_error = 0;
  const group::OffsetCommitPartition partition{.topic = "t", .error_code = &partition_error};
  group::Done stored_offset;
  const group::OffsetCommit offsets{.group_id = "g", .partitions = {&partition, 1}};
  ASSERT_EQ(coordinator->commit_offsets(offsets, stored_offset), ErrorCode::kNone);
  EXPECT_EQ(join("a").status.error, ErrorCode::kGroupIdNotFound);
  ASSERT_EQ(coordinator->delete_group("g"), ErrorCode::kNone);
  ASSERT_TRUE(join("a").status.ok());
  leave("a");
  EXPECT_EQ(coordinator->commit_offsets(offsets, stored_offset), ErrorCode::kGroupIdNotFound);
  coordinator::Done not_called;
  EXPECT_EQ(coordinator->delete_offsets("g", {}, not_called), ErrorCode::kGroupIdNotFound);
}

TEST_F(ShareMembership, EmptyGroupNeverExpiresAndOnlyOneWithoutStateYieldsMemory) {
  const Uuid topic = consume(1);
  leave("a");
  coordinator->expire_offsets();
  coordinator->relieve();
  pass_ms(5);
  ASSERT_NE(shares().find("g"), nullptr);

  Outcome deleted;
  shares().delete_state("g", {&topic, 1}, deleted.callback());
  commit();
  complete();
  coordinator->expire_offsets();
  pass_ms(5);
  ASSERT_NE(shares().find("g"), nullptr);
  coordinator->relieve();
  pass_ms(5);
  EXPECT_EQ(shares().find("g"), nullptr);
}

}  // namespace
}  // namespace pelton::broker::share_group::membership_test
