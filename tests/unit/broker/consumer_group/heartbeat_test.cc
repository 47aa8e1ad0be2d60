#include "tests/unit/broker/consumer_group/fixture.h"

namespace pelton::broker::consumer_group::heartbeat_test {
namespace {

class HeartbeatTest : public ConsumerGroupTest {
 protected:
  void SetUp() override {
    reset();
    topic = grow_topic("t", 4);
  }

  Uuid topic;
};

TEST_F(HeartbeatTest, RejectsMalformedRequests) {
  using Request = proto::ConsumerGroupHeartbeatRequest;
  const Request valid{.group_id = "g",
                      .member_id = "m",
                      .rebalance_timeout_ms = 1,
                      .subscribed_topic_regex = "t",
                      .topic_partitions = std::span<Request::TopicPartitions>()};
  auto error_after = [&](auto change, int16_t version = 1) {
    Request request = valid;
    change(request);
    return validate_heartbeat(request, version, config.consumer_groups).error;
  };
  EXPECT_EQ(error_after([](Request&) {}), ErrorCode::kNone);
  EXPECT_EQ(error_after([](Request& r) { r.member_id = ""; }, 0), ErrorCode::kNone);
  EXPECT_EQ(error_after([](Request& r) { r.member_id = ""; }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.group_id = " \t"; }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.instance_id = ""; }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.rack_id = ""; }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.member_epoch = -2; }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.member_epoch = -3; }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.rebalance_timeout_ms = -1; }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.topic_partitions.reset(); }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.subscribed_topic_regex.reset(); }), ErrorCode::kInvalidRequest);
  Names many(100'001, "t");
  EXPECT_EQ(error_after([&](Request& r) { r.subscribed_topic_names = many; }), ErrorCode::kInvalidRequest);
  EXPECT_EQ(error_after([](Request& r) { r.server_assignor = "sticky"; }), ErrorCode::kUnsupportedAssignor);
}

TEST_F(HeartbeatTest, FirstMemberGetsEverythingAndSteadyHeartbeatsWriteNothing) {
  HeartbeatResult joined = join("");
  EXPECT_EQ(joined.member_id.size(), 22U);
  EXPECT_EQ(joined.member_epoch, 2);
  EXPECT_EQ(joined.heartbeat_interval_ms, 5000);
  EXPECT_EQ(partitions_in(joined.assignment.value()).size(), 4U);
  EXPECT_EQ(group().state(), GroupState::kStable);

  int64_t end = disk.next_offset;
  EXPECT_FALSE(send({.member = joined.member_id, .epoch = 2}).assignment);
  Heartbeat full{.member = joined.member_id, .epoch = 2, .topics = Names{"t"}, .owned = Partitions{}};
  EXPECT_EQ(send(full).assignment, joined.assignment);
  EXPECT_EQ(disk.next_offset, end);
}

TEST_F(HeartbeatTest, PartitionMovesOnlyAfterItsOwnerHasReleasedIt) {
  Partitions all = partitions_in(join("a").assignment.value());
  EXPECT_TRUE(join("b").assignment.value().empty());
  EXPECT_EQ(group().state(), GroupState::kReconciling);

  HeartbeatResult revoked = send({.member = "a", .epoch = 2});
  EXPECT_EQ(revoked.member_epoch, 2);
  EXPECT_EQ(partitions_in(revoked.assignment.value()).size(), 2U);
  EXPECT_EQ(send({.member = "a", .epoch = 2, .owned = all}).member_epoch, 2);
  EXPECT_FALSE(acknowledge("b").assignment);
  EXPECT_TRUE(group().waits_for_unreleased_partition(member("b")));

  EXPECT_EQ(acknowledge("a").member_epoch, 3);
  EXPECT_EQ(partitions_in(acknowledge("b").assignment.value()).size(), 2U);
  EXPECT_EQ(group().state(), GroupState::kStable);
}

TEST_F(HeartbeatTest, FencesWrongEpochsButAcceptsARetryAfterALostResponse) {
  Partitions before = partitions_in(join("a").assignment.value());
  grow_topic("t", 6);
  EXPECT_EQ(acknowledge("a").member_epoch, 3);
  EXPECT_EQ(send({.member = "a", .epoch = 2, .owned = before}).member_epoch, 3);
  EXPECT_EQ(send({.member = "a", .epoch = 2}).status.error, ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(send({.member = "a", .epoch = 2, .owned = Partitions{{topic, 9}}}).status.error,
            ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(send({.member = "a", .epoch = 1, .owned = before}).status.error, ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(send({.member = "a", .epoch = 4}).status.error, ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(join("a").member_epoch, 3);
}

TEST_F(HeartbeatTest, ReportsUnknownGroupsAndMembers) {
  EXPECT_EQ(send({.member = "a", .epoch = 1}).status.error, ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(send({.member = "a", .epoch = kLeaveEpoch}).status.error, ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(send({.member = "a", .topics = Names{"t"}, .group = "classic"}).status.message, "upgrades are disabled");
  const Status third = send({.member = "a", .topics = Names{"t"}, .group = "third"}).status;
  EXPECT_EQ(third.error, ErrorCode::kGroupIdNotFound);
  EXPECT_TRUE(third.message.contains("is not a consumer group")) << third.message;
  EXPECT_TRUE(groups().all().empty());
  join("a");
  EXPECT_EQ(send({.member = "b", .epoch = 2}).status.error, ErrorCode::kUnknownMemberId);
  EXPECT_EQ(send({.member = "a", .epoch = 2, .instance = "i"}).status.error, ErrorCode::kUnknownMemberId);
}

TEST_F(HeartbeatTest, StaticMemberReturnsWithoutARebalance) {
  auto assignment = send({.member = "a", .topics = Names{"t"}, .instance = "i"}).assignment.value();
  Heartbeat successor{.member = "b", .topics = Names{"t"}, .instance = "i"};
  EXPECT_EQ(send(successor).status.error, ErrorCode::kUnreleasedInstanceId);
  EXPECT_EQ(send({.member = "a", .topics = Names{"t"}, .instance = "i"}).assignment, assignment);
  EXPECT_EQ(send({.member = "a", .epoch = kStaticLeaveEpoch, .instance = "i"}).member_epoch, kStaticLeaveEpoch);

  HeartbeatResult returned = send(successor);
  EXPECT_EQ(returned.member_epoch, 2);
  EXPECT_TRUE(same_partitions(returned.assignment.value(), assignment));
  EXPECT_EQ(group().members().size(), 1U);
  EXPECT_EQ(send({.member = "a", .epoch = 2, .instance = "i"}).status.error, ErrorCode::kFencedInstanceId);
}

TEST_F(HeartbeatTest, GroupConfigsSetTheSessionTimeoutAndTheIntervals) {
  set_group_config("consumer.session.timeout.ms", "50000");
  set_group_config("consumer.heartbeat.interval.ms", "7000");
  set_group_config("consumer.assignment.interval.ms", "2000");
  EXPECT_EQ(join("a").heartbeat_interval_ms, 7000);
  pass_ms(1999);
  EXPECT_EQ(join("b").member_epoch, 2);
  EXPECT_EQ(group().state(), GroupState::kAssigning);
  pass_ms(1);
  EXPECT_EQ(acknowledge("b").member_epoch, 3);

  pass_ms(47'999);
  EXPECT_NE(group().find("a"), nullptr);
  pass_ms(2);
  EXPECT_EQ(group().find("a"), nullptr);
  acknowledge("b");
  EXPECT_EQ(assigned("b").size(), 4U);
}

TEST_F(HeartbeatTest, RemovesAMemberThatDoesNotReleaseInTimeEvenAcrossARestart) {
  join("a");
  join("b");
  send({.member = "a", .epoch = 2});
  restart();
  pass_ms(kRebalanceTimeoutMs - 1);
  EXPECT_TRUE(send({.member = "a", .epoch = 2}).status.ok());
  pass_ms(2);
  EXPECT_EQ(send({.member = "a", .epoch = 2}).status.error, ErrorCode::kUnknownMemberId);
}

TEST_F(HeartbeatTest, ReleasingInTimeCancelsTheRebalanceTimeout) {
  join("a");
  join("b");
  acknowledge("a");
  acknowledge("a");
  pass_ms(2 * kRebalanceTimeoutMs);
  EXPECT_EQ(group().members().size(), 2U);
}

TEST_F(HeartbeatTest, UnsubscribingRevokesBeforeTheNextAssignment) {
  set_group_config("consumer.assignment.interval.ms", "2000");
  join("a");
  EXPECT_TRUE(send({.member = "a", .epoch = 2, .topics = Names{}}).assignment.value().empty());
  EXPECT_EQ(group().target_epoch(), 2);
  EXPECT_TRUE(group().is_owned(topic, 0));
  acknowledge("a");
  EXPECT_FALSE(group().is_owned(topic, 0));
}

TEST_F(HeartbeatTest, OnlyChangesOfSubscribedTopicsCauseARebalance) {
  join("a", {"t", "later"});
  grow_topic("other", 1);
  EXPECT_FALSE(group().transient.hash_is_stale);
  restart();
  EXPECT_EQ(acknowledge("a").member_epoch, 2);
  grow_topic("later", 2);
  EXPECT_EQ(partitions_in(acknowledge("a").assignment.value()).size(), 6U);
  delete_topic("t");
  EXPECT_EQ(partitions_in(acknowledge("a").assignment.value()).size(), 2U);
}

TEST_F(HeartbeatTest, ChangingTheAssignorCausesARebalance) {
  join("a");
  EXPECT_EQ(send({.member = "a", .epoch = 2, .assignor = "uniform"}).member_epoch, 2);
  EXPECT_EQ(send({.member = "a", .epoch = 2, .assignor = "range"}).member_epoch, 3);
  EXPECT_EQ(group().preferred_assignor(), "range");
}

TEST_F(HeartbeatTest, AnOlderEpochMayCommitOnlyPartitionsThatItAlreadyOwned) {
  join("a");
  grow_topic("t", 5);
  acknowledge("a");
  auto check = [&](std::string_view id, int32_t epoch, int32_t partition, int16_t version = 9) {
    return group().validate_partition_commit({.member_id = id, .generation = epoch, .version = version}, topic,
                                             partition);
  };
  EXPECT_EQ(check("a", 3, 4), ErrorCode::kNone);
  EXPECT_EQ(check("a", 2, 0), ErrorCode::kNone);
  EXPECT_EQ(check("a", 2, 4), ErrorCode::kStaleMemberEpoch);
  EXPECT_EQ(check("a", 2, 7), ErrorCode::kStaleMemberEpoch);
  EXPECT_EQ(check("a", 4, 0), ErrorCode::kStaleMemberEpoch);
  EXPECT_EQ(check("a", 3, 0, 8), ErrorCode::kUnsupportedVersion);
  EXPECT_EQ(check("", -1, 0), ErrorCode::kUnknownMemberId);
  EXPECT_EQ(group().validate_offset_commit({.transactional = true}), ErrorCode::kNone);
  EXPECT_EQ(group().validate_offset_fetch("a", 2), ErrorCode::kStaleMemberEpoch);
  EXPECT_EQ(group().validate_offset_fetch("b", 3), ErrorCode::kUnknownMemberId);
  EXPECT_EQ(group().validate_offset_fetch(std::nullopt, -1), ErrorCode::kNone);
  send({.member = "a", .epoch = kLeaveEpoch});
  EXPECT_EQ(check("", -1, 0), ErrorCode::kNone);
}

TEST_F(HeartbeatTest, FullGroupAdmitsOnlyItsMembers) {
  config.consumer_groups.max_size = 1;
  reset();
  send({.member = "a", .topics = Names{"t"}, .instance = "i"});
  EXPECT_EQ(join("b").status.error, ErrorCode::kGroupMaxSizeReached);
  send({.member = "a", .epoch = kStaticLeaveEpoch, .instance = "i"});
  EXPECT_TRUE(send({.member = "b", .topics = Names{"t"}, .instance = "i"}).status.ok());
}

TEST_F(HeartbeatTest, MemoryLimitRejectsNewMembersAndAllMemoryIsReturned) {
  memory_limit = 20'000;
  reset();
  grow_topic("t", 4);
  grow_topic("large", 1000);
  EXPECT_EQ(join("a", {"large"}).status.error, ErrorCode::kCoordinatorLoadInProgress);
  EXPECT_EQ(memory->used(), 0U);
  int admitted = 0;
  while (admitted < 100 && join(std::to_string(admitted)).status.ok()) ++admitted;
  EXPECT_GT(admitted, 5);
  EXPECT_LT(admitted, 100);
  EXPECT_TRUE(join("0").status.ok());

  pass_ms(50'000);
  EXPECT_EQ(group().state(), GroupState::kEmpty);
  EXPECT_LT(memory->used(), 2000U);
  RecordBuffer tombstones;
  group().add_tombstones(tombstones);
  runtime->write_each(tombstones);
  EXPECT_EQ(memory->used(), 0U);
}

TEST_F(HeartbeatTest, MemberThatExceedsABatchChangesNothing) {
  log->max_batch = 1000;
  std::string name(2000, 'x');
  EXPECT_EQ(join("a", {name}).status.error, ErrorCode::kUnknownServerError);
  EXPECT_TRUE(groups().all().empty());
  EXPECT_EQ(disk.next_offset, 0);
}

TEST_F(HeartbeatTest, WithTooFewReplicasOnlyHeartbeatsThatWriteNothingSucceed) {
  const int32_t epoch = join("a").member_epoch;
  log->too_few_replicas = true;
  const int64_t end = log->next_offset();
  EXPECT_EQ(join("b").status.error, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(send({.member = "a", .epoch = kLeaveEpoch}).status.error, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(send({.member = "a", .epoch = epoch, .topics = Names{"u"}}).status.error,
            ErrorCode::kCoordinatorNotAvailable);
  grow_topic("t", 5);
  pass_ms(100'000);
  HeartbeatResult full = send({.member = "a", .epoch = epoch, .topics = Names{"t"}, .owned = assigned("a")});
  ASSERT_TRUE(full.status.ok());
  EXPECT_EQ(partitions_in(full.assignment.value()).size(), 4U);
  pass_ms(100'000);
  EXPECT_EQ(log->next_offset(), end);
  log->too_few_replicas = false;
  pass_ms(1'010);
  EXPECT_TRUE(group().empty());
}

}  // namespace
}  // namespace pelton::broker::consumer_group::heartbeat_test
