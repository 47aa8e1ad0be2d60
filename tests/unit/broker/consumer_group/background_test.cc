#include "tests/unit/broker/consumer_group/fixture.h"

namespace pelton::broker::consumer_group::background_test {
namespace {

class BackgroundTest : public ConsumerGroupTest {
 protected:
  // Lets a resolution start and finish, and returns the number of partitions that the member then has.
  size_t resolve_for(const std::string& id) {
    pass_ms(1000);
    acknowledge(id);
    run_jobs();
    acknowledge(id);
    return assigned(id).size();
  }
};

TEST_F(BackgroundTest, RegexMatchesWholeNamesAndFollowsTopics) {
  grow_topic("log-a", 1);
  grow_topic("my-log-b", 2);
  EXPECT_EQ(send({.member = "a", .regex = "log-.*"}).member_epoch, 1);
  EXPECT_EQ(resolve_for("a"), 1U);
  pass_ms(5000);
  acknowledge("a");
  EXPECT_TRUE(environment.jobs.empty());

  grow_topic("log-c", 4);
  EXPECT_EQ(resolve_for("a"), 5U);
  int64_t end = disk.next_offset;
  restart();
  EXPECT_EQ(resolve_for("a"), 5U);
  EXPECT_EQ(disk.next_offset, end);

  send({.member = "a", .epoch = kLeaveEpoch});
  EXPECT_TRUE(group().resolved_regexes().empty());
  EXPECT_TRUE(group().subscribed_topics().empty());
  EXPECT_EQ(group().metadata_hash(), 0);
}

TEST_F(BackgroundTest, RejectsInvalidAndOversizedExpressions) {
  auto repeated = [](std::string_view text, size_t count) {
    std::string result;
    while (count-- > 0) result += text;
    return result;
  };
  EXPECT_EQ(regex_error(repeated("\\pN", 16) + repeated("a{2}", 64)), std::nullopt);
  for (const std::string& regex : {repeated("[", 1), repeated("\\pL{1000}", 1), repeated("a", kMaxRegexBytes + 1),
                                   repeated("\\pN", 17), repeated("a{2}", 65)})
    EXPECT_EQ(send({.member = "a", .regex = regex}).status.error, ErrorCode::kInvalidRegularExpression);
  EXPECT_TRUE(groups().all().empty());
}

TEST_F(BackgroundTest, FilterHidesTopicsAndIsAppliedAgainAfterTheRefreshInterval) {
  config.consumer_groups.regex_refresh_interval_ms = 10'000;
  reset();
  grow_topic("open", 1);
  grow_topic("secret", 2);
  client.make_topic_filter = [] { return [](std::string_view topic) { return topic != "secret"; }; };
  send({.member = "a", .regex = ".*"});
  EXPECT_EQ(resolve_for("a"), 1U);
  client.make_topic_filter = nullptr;
  EXPECT_EQ(resolve_for("a"), 1U);
  pass_ms(10'000);
  EXPECT_EQ(resolve_for("a"), 3U);
}

TEST_F(BackgroundTest, ChangingToAnExpressionWithoutMatchesReassignsTheOldPartitions) {
  grow_topic("t", 4);
  send({.member = "a", .regex = "t"});
  send({.member = "b", .regex = "t"});
  resolve_for("a");
  EXPECT_EQ(resolve_for("b"), 2U);
  send({.member = "a", .epoch = member("a").current.epoch, .regex = "none"});
  EXPECT_EQ(resolve_for("a"), 0U);
  EXPECT_EQ(resolve_for("b"), 4U);
}

TEST_F(BackgroundTest, ExpressionWithTooManyMatchesDoesNotHoldUpTheOthers) {
  log->max_batch = 1000;
  for (int i = 0; i < 10; ++i) grow_topic(std::string(200, 'x') + std::to_string(i), 1);
  grow_topic("t", 2);
  environment.refuse_jobs = true;
  send({.member = "wide", .regex = "x.*"});
  send({.member = "narrow", .regex = "t"});
  environment.refuse_jobs = false;
  EXPECT_EQ(resolve_for("narrow"), 2U);
  log->max_batch = 10'000;
  EXPECT_EQ(resolve_for("wide"), 0U);
  pass_ms(10'000);
  EXPECT_EQ(resolve_for("wide"), 10U);
}

TEST_F(BackgroundTest, MemberNeverGetsAnEpochBelowOne) {
  grow_topic("t", 3000);
  RecordBuffer records;
  for (std::string_view id : {"g", "h"}) {
    add_group_epoch(records, id, 0, 0);
    CommonRecords::add_target_epoch(records, id, 0, environment.wall_ms());
  }
  runtime->write_each(records);
  set_group_config("consumer.assignment.interval.ms", "2000");
  EXPECT_EQ(join("a").member_epoch, 1);
  EXPECT_EQ(send({.member = "a", .topics = Names{}, .group = "h"}).member_epoch, 1);
}

TEST_F(BackgroundTest, LargeAssignmentRunsOnAWorkerAndSurvivesChangesInTheMeantime) {
  grow_topic("t", 3000);
  environment.refuse_jobs = true;
  EXPECT_EQ(send({.member = "a", .topics = Names{"t"}, .instance = "i"}).member_epoch, 1);
  environment.refuse_jobs = false;
  join("gone");
  send({.member = "gone", .epoch = kLeaveEpoch});
  send({.member = "a", .epoch = kStaticLeaveEpoch, .instance = "i"});
  send({.member = "b", .topics = Names{"t"}, .instance = "i"});
  EXPECT_EQ(environment.jobs.size(), 1U);

  run_jobs();
  EXPECT_EQ(group().targets().size(), 1U);
  EXPECT_EQ(acknowledge("b").member_epoch, 3);
  EXPECT_EQ(assigned("b").size(), 1500U);
  run_jobs();
  acknowledge("b");
  EXPECT_EQ(assigned("b").size(), 3000U);
}

TEST_F(BackgroundTest, TargetFromAWorkerIsNotStoredWhileWritesAreRejected) {
  grow_topic("t", 5'000);
  join("a");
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

TEST_F(BackgroundTest, ResolutionIsNotStoredWhileWritesAreRejected) {
  grow_topic("log-a", 1);
  send({.member = "a", .regex = "log-.*"});
  ASSERT_EQ(resolve_for("a"), 1U);
  grow_topic("log-b", 2);
  pass_ms(1000);
  acknowledge("a");
  ASSERT_EQ(environment.jobs.size(), 1U);
  log->too_few_replicas = true;
  environment.run_jobs();
  EXPECT_FALSE(group().subscribed_to("log-b"));

  log->too_few_replicas = false;
  EXPECT_EQ(resolve_for("a"), 3U);
}

TEST_F(BackgroundTest, ResultForAnUnloadedOrRecreatedGroupIsDropped) {
  grow_topic("t", 3000);
  join("a");
  restart();
  run_jobs();
  EXPECT_EQ(group().state(), GroupState::kAssigning);

  acknowledge("a");
  RecordBuffer tombstones;
  group().add_tombstones(tombstones);
  runtime->write_each(tombstones);
  join("a", {});
  run_jobs();
  EXPECT_EQ(group().target_epoch(), 1);
  EXPECT_TRUE(group().targets().empty());
}

TEST_F(BackgroundTest, OneMoreMemberInALargeGroupWritesOnlyTheTargetsThatChange) {
  grow_topic("t", 10'000);
  log->max_batch = 10'000;
  for (int i = 0; i < 999; ++i) join(std::to_string(i));
  environment.jobs.clear();
  restart();
  log->max_batch = 10'000;
  size_t batches = disk.batches.size();
  acknowledge("0");
  run_jobs();
  EXPECT_GT(disk.batches.size(), batches + 5);
  ASSERT_EQ(group().targets().size(), 999U);

  int64_t end = disk.next_offset;
  join("last");
  run_jobs();
  EXPECT_EQ(group().target_of("last")->front().partitions.size(), 10U);
  EXPECT_LT(disk.next_offset - end, 20);
}

}  // namespace
}  // namespace pelton::broker::consumer_group::background_test
