#include <vector>

#include "broker/coordinator/streams/endpoints.h"
#include "tests/unit/broker/streams/streams_fixture.h"

namespace pelton::broker::streams_group::heartbeat_test {
namespace {

class HeartbeatTest : public StreamsTest {
 protected:
  void SetUp() override {
    reset();
    grow_topic("t", 4);
  }
  void use_standby_tasks() {
    topology[0].changelogs = {"log"};
    grow_topic("log", 4);
    set_group_config("streams.num.standby.replicas", "1");
  }
};

TEST_F(HeartbeatTest, TaskMovesOnlyAfterItsRevocation) {
  EXPECT_EQ(enter("a").member_epoch, 2);
  EXPECT_EQ(enter("b").assignment, Tasks{});
  const Tasks all = member("a").current.assigned;
  const HeartbeatResult told = acknowledge("a");
  EXPECT_EQ(told.member_epoch, 2);
  EXPECT_EQ(partitions_in(told.assignment.value()[kActive]), (Numbers{0, 1}));
  EXPECT_EQ(send({.member = "a", .epoch = 2, .owned = all}).assignment, told.assignment);
  send({.member = "a", .epoch = 2});
  EXPECT_FALSE(acknowledge("b").assignment);
  EXPECT_EQ(group().state(), GroupState::kReconciling);
  EXPECT_EQ(acknowledge("a").member_epoch, 3);
  acknowledge("b");
  EXPECT_EQ(active("b"), (Numbers{2, 3}));
  EXPECT_TRUE(send({.member = "b", .epoch = 3, .owned = Tasks{}}).assignment);
  EXPECT_EQ(group().state(), GroupState::kStable);
  const int64_t end = disk.next_offset;
  EXPECT_FALSE(acknowledge("b").assignment);
  EXPECT_EQ(disk.next_offset, end);
  EXPECT_EQ(group().view_member("b").assignment.value().at(0).partitions.size(), 2U);
}

TEST_F(HeartbeatTest, LostResponseIsRepeatedAndOtherEpochsAreFenced) {
  enter("a");
  const Tasks before = member("a").current.assigned;
  grow_topic("t", 5);
  acknowledge("a");
  EXPECT_EQ(send({.member = "a", .epoch = 2}).status.error, ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(send({.member = "a", .epoch = 4, .owned = before}).status.error, ErrorCode::kFencedMemberEpoch);
  const HeartbeatResult again = send({.member = "a", .epoch = 2, .owned = before});
  EXPECT_EQ(again.member_epoch, 3);
  EXPECT_EQ(again.assignment.value()[kActive].size(), 5U);
  EXPECT_EQ(send({.member = "b", .epoch = 3}).status.error, ErrorCode::kUnknownMemberId);
  EXPECT_EQ(send({.member = "a", .epoch = 3, .owned = Tasks{TaskSet({{"0", 5}})}}).status.error,
            ErrorCode::kInvalidRequest);
}

TEST_F(HeartbeatTest, TaskChangesItsRoleWithoutLeavingItsMember) {
  use_standby_tasks();
  enter("a");
  enter("b");
  EXPECT_EQ(standby("b"), (Numbers{0, 1}));
  acknowledge("a");
  EXPECT_EQ(standby("a"), (Numbers{2, 3}));
  EXPECT_EQ(partitions_in(member("a").current.revoking[kActive]), (Numbers{2, 3}));
  settle();
  send({.member = "a", .epoch = kLeaveEpoch});
  acknowledge("b");
  EXPECT_EQ(active("b"), (Numbers{0, 1, 2, 3}));
  EXPECT_EQ(group().state(), GroupState::kStable);
}

TEST_F(HeartbeatTest, TimeoutsRemoveMembersAlsoAfterARestart) {
  enter("a");
  enter("b");
  acknowledge("a");
  start();
  jump_ms(kRebalanceTimeoutMs + 1);
  EXPECT_EQ(group().find("a"), nullptr);
  EXPECT_EQ(acknowledge("b").assignment.value()[kActive].size(), 4U);
  jump_ms(kSessionTimeoutMs + 1);
  EXPECT_EQ(group().state(), GroupState::kEmpty);
}

TEST_F(HeartbeatTest, InitialDelayAndAssignmentIntervalPostponeTheTarget) {
  set_group_config("streams.initial.rebalance.delay.ms", "3000");
  set_group_config("streams.assignment.interval.ms", "1000");
  const HeartbeatResult first = enter("a");
  EXPECT_EQ(first.member_epoch, 1);
  EXPECT_EQ(codes_of(first), std::vector{StatusCode::kAssignmentDelayed});
  jump_ms(2000);
  EXPECT_EQ(enter("b").assignment, Tasks{});
  jump_ms(1000);
  EXPECT_EQ(acknowledge("a").assignment.value()[kActive].size(), 2U);
  EXPECT_EQ(codes_of(enter("c")), std::vector{StatusCode::kAssignmentDelayed});
  jump_ms(1000);
  settle();
}

TEST_F(HeartbeatTest, TopicCreationBacksOffAndReportsItsFailure) {
  topology[0].changelogs = {"log", "other"};
  EXPECT_EQ(enter("a").incomplete_topology->missing_topics.size(), 2U);
  EXPECT_EQ(group().state(), GroupState::kNotReady);
  EXPECT_TRUE(streams().begin_topic_creation("g"));
  streams().topic_creation_failed("g", "log", "no space");
  EXPECT_EQ(acknowledge("a").statuses.at(0).detail,
            "Internal topics are missing: log, other; Creation failed: log (no space).");
  EXPECT_FALSE(streams().begin_topic_creation("g"));
  jump_ms(10'000);
  EXPECT_TRUE(streams().begin_topic_creation("g"));
  grow_topic("log", 4);
  acknowledge("a");
  EXPECT_TRUE(streams().begin_topic_creation("g"));
  grow_topic("other", 4);
  EXPECT_TRUE(acknowledge("a").statuses.empty());
  EXPECT_EQ(active("a").size(), 4U);
  delete_topic("t");
  EXPECT_EQ(codes_of(acknowledge("a")), std::vector{StatusCode::kMissingSourceTopics});
  EXPECT_EQ(active("a"), Numbers{});
}

TEST_F(HeartbeatTest, StaticMemberReturnsWithoutARebalance) {
  send({.member = "a", .process = "p", .instance = "i"});
  EXPECT_EQ(send({.member = "b", .instance = "i"}).status.error, ErrorCode::kUnreleasedInstanceId);
  send({.member = "a", .epoch = kStaticLeaveEpoch, .instance = "i"});
  start();
  const HeartbeatResult back = send({.member = "b", .process = "p", .instance = "i"});
  EXPECT_EQ(back.member_epoch, 2);
  EXPECT_EQ(back.assignment.value()[kActive].size(), 4U);
  EXPECT_EQ(group().members().size(), 1U);
  EXPECT_EQ(send({.member = "a", .epoch = 2, .instance = "i"}).status.error, ErrorCode::kFencedInstanceId);
}

TEST_F(HeartbeatTest, ShutdownRequestLastsUntilTheGroupIsEmpty) {
  enter("a");
  enter("b");
  send({.member = "a", .epoch = kLeaveEpoch, .shutdown = true});
  EXPECT_EQ(codes_of(acknowledge("b")), std::vector{StatusCode::kShutdownApplication});
  send({.member = "b", .epoch = kLeaveEpoch});
  EXPECT_TRUE(enter("c").statuses.empty());
}

TEST_F(HeartbeatTest, MissingClientTagsAreReportedFromVersion1) {
  broker.streams_groups.rack_aware_tags = {"zone"};
  SetUp();
  EXPECT_TRUE(send({.member = "a", .version = 0}).statuses.empty());
  EXPECT_EQ(codes_of(acknowledge("a")), std::vector{StatusCode::kMissingClientTags});
}

TEST_F(HeartbeatTest, EndpointsAreSentOnlyAfterChanges) {
  const HeartbeatResult joined = send({.member = "a", .endpoint = {{"host", 1}}});
  EXPECT_EQ(joined.endpoints->entries[0].active_partitions[0].partitions.size(), 4U);
  auto poll = [&](int32_t known) { return send({.member = "a", .epoch = 2, .endpoint_epoch = known}); };
  EXPECT_EQ(poll(joined.endpoint_epoch).endpoints, nullptr);
  send({.member = "b", .endpoint = {{"host", 2}}});
  const HeartbeatResult both = poll(joined.endpoint_epoch);
  EXPECT_EQ(both.endpoints->entries.size(), 2U);
  send({.member = "b", .epoch = kLeaveEpoch});
  EXPECT_EQ(poll(both.endpoint_epoch).endpoints->entries.size(), 1U);
  start();
  EXPECT_NE(poll(0).endpoints, nullptr);
}

TEST_F(HeartbeatTest, OldEpochCommitsOnlyTheTasksThatItHad) {
  enter("a");
  grow_topic("t", 5);
  acknowledge("a");
  for (bool transactional : {false, true}) {
    EXPECT_EQ(commit_offset("a", 3, 4, transactional), ErrorCode::kNone);
    EXPECT_EQ(commit_offset("a", 2, 0, transactional), ErrorCode::kNone);
    EXPECT_EQ(commit_offset("a", 2, 4, transactional), ErrorCode::kStaleMemberEpoch);
    EXPECT_EQ(commit_offset("a", 4, 0, transactional), ErrorCode::kStaleMemberEpoch);
    EXPECT_EQ(commit_offset("b", 3, 0, transactional), ErrorCode::kUnknownMemberId);
  }
  EXPECT_EQ(commit_offset("a", 3, 0, false, 8), ErrorCode::kUnsupportedVersion);
  EXPECT_EQ(commit_offset("", -1, 0), ErrorCode::kUnknownMemberId);
}

TEST_F(HeartbeatTest, OnlyEmptyGroupsMigrateAndTheyKeepTheirOffsets) {
  const std::string classic = stable_group();
  EXPECT_EQ(commit_offset(classic, 1, 0), ErrorCode::kNone);
  EXPECT_EQ(enter("a").status.error, ErrorCode::kGroupIdNotFound);
  leave(classic);
  EXPECT_TRUE(enter("a").status.ok());
  EXPECT_EQ(join({}).error, ErrorCode::kInconsistentGroupProtocol);
  start();
  send({.member = "a", .epoch = kLeaveEpoch});
  stable_group();
  start();
  EXPECT_EQ(coordinator->find_group("g")->type(), group::GroupType::kClassic);
  EXPECT_NE(coordinator->offsets().find("g", "t", 0), nullptr);
}

TEST_F(HeartbeatTest, EmptyGroupExpiresWithItsOffsetsAndReleasesItsMemory) {
  use_standby_tasks();
  send({.member = "a", .endpoint = {{"host", 1}}});
  commit_offset("a", 2, 0);
  jump_ms(kSessionTimeoutMs + 1);
  ASSERT_TRUE(group().empty());
  jump_ms(config.offsets_retention_ms);
  pass_ms(10);
  commit();
  EXPECT_EQ(coordinator->find_group("g"), nullptr);
  EXPECT_EQ(memory.used(), 0U);
}

TEST_F(HeartbeatTest, LimitsRejectNewMembersAndTasksButNotARebalance) {
  broker.streams_groups.max_size = 2;
  SetUp();
  enter("a");
  enter("b");
  EXPECT_EQ(enter("c").status.error, ErrorCode::kGroupMaxSizeReached);
  MemoryCharge others(memory);
  others.set(memory.limit());
  send({.member = "a", .epoch = kLeaveEpoch});
  EXPECT_EQ(enter("c").status.error, ErrorCode::kCoordinatorLoadInProgress);
  settle();
  grow_topic("t", 5);
  EXPECT_EQ(codes_of(acknowledge("b")), std::vector{StatusCode::kAssignmentDelayed});
  others.set(0);
  EXPECT_EQ(acknowledge("b").assignment.value()[kActive].size(), 5U);
}

TEST_F(HeartbeatTest, OnlyAnExistingGroupUsesTheLastQuarter) {
  MemoryCharge leftovers(memory);
  leftovers.set(memory.limit() / 4 * 3);
  EXPECT_EQ(enter("a").status.error, ErrorCode::kCoordinatorLoadInProgress);
  leftovers.set(0);
  enter("a");
  send({.member = "a", .epoch = kLeaveEpoch});
  leftovers.set(memory.limit() / 4 * 3);
  EXPECT_TRUE(enter("b").status.ok());
}

TEST_F(HeartbeatTest, AdmittedTasksTakeMemoryBeforeAMemberHoldsThem) {
  constexpr size_t kTasks = 2500;  // A worker computes this target, so the join assigns nothing.
  grow_topic("t", kTasks);
  enter("a");
  ASSERT_TRUE(active("a").empty());
  EXPECT_GT(memory.used(), kTasks * Member::kHeldTaskBytes);
  send({.member = "a", .epoch = kLeaveEpoch});
  EXPECT_LT(memory.used(), kTasks * Member::kHeldTaskBytes);
}

TEST_F(HeartbeatTest, MembersStayWhileNoRecordCanBeWritten) {
  enter("a");
  log->too_few_replicas = true;
  grow_topic("t", 5);
  EXPECT_EQ(enter("b").status.error, ErrorCode::kCoordinatorNotAvailable);
  jump_ms(2 * kSessionTimeoutMs);
  EXPECT_EQ(acknowledge("a").member_epoch, 2);
  log->too_few_replicas = false;
  EXPECT_EQ(acknowledge("a").member_epoch, 3);
}

TEST_F(HeartbeatTest, TargetFromAWorkerIsNotStoredWhileWritesAreRejected) {
  grow_topic("t", 5'000);
  enter("a");
  ASSERT_EQ(environment.jobs.size(), 1U);
  log->too_few_replicas = true;
  environment.run_jobs();
  EXPECT_LT(group().target_epoch(), group().epoch());
  EXPECT_TRUE(acknowledge("a").status.ok());

  log->too_few_replicas = false;
  acknowledge("a");
  environment.run_jobs();
  EXPECT_EQ(group().target_epoch(), group().epoch());
}

TEST_F(HeartbeatTest, LargeTargetIsComputedOnAWorkerAndMayOutliveItsGroup) {
  grow_topic("t", 2500);
  EXPECT_EQ(enter("a").member_epoch, 1);
  acknowledge("a");
  ASSERT_EQ(environment.jobs.size(), 1U);
  start();
  environment.run_jobs();
  EXPECT_EQ(group().state(), GroupState::kAssigning);
  acknowledge("a");
  environment.run_jobs();
  EXPECT_EQ(acknowledge("a").assignment.value()[kActive].size(), 2500U);
}

}  // namespace
}  // namespace pelton::broker::streams_group::heartbeat_test
