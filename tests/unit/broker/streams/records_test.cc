#include "proto/messages/streams_group_records.h"
#include "tests/unit/broker/coordinator/compaction.h"
#include "tests/unit/broker/streams/streams_fixture.h"

namespace pelton::broker::streams_group::records_test {
namespace {

class RecordsTest : public StreamsTest {
 protected:
  void SetUp() override {
    reset();
    grow_topic("t", 2);
    enter("a");
  }
  void write(const RecordBuffer& records) {
    runtime->write_each(records);
    commit();
  }
};

TEST_F(RecordsTest, EpochsOfTheTopologyDescriptionArePreserved) {
  RecordBuffer records;
  records.add(proto::StreamsGroupMetadataKey{"g"}, proto::StreamsGroupMetadataValue{2, 0, 0, std::nullopt, 7, 8}, 0);
  write(records);
  enter("b");
  send({.member = "a", .epoch = kLeaveEpoch});
  start();
  EXPECT_EQ(group().epoch(), 4);
  EXPECT_EQ(group().metadata().stored_description_epoch, 7);
  EXPECT_EQ(group().metadata().failed_description_epoch, 8);
}

TEST_F(RecordsTest, TasksWithoutEpochsGetTheMembersEpoch) {
  using Value = proto::StreamsGroupCurrentMemberAssignmentValue;
  Numbers partitions{1, 0};
  Value::TaskIds ids{"0", partitions, std::nullopt};
  RecordBuffer records;
  records.add(proto::StreamsGroupCurrentMemberAssignmentKey{"g", "a"}, Value{2, 0, 1, {&ids, 1}}, 0);
  write(records);
  EXPECT_EQ(member("a").current.assigned[kActive], TaskSet({{"0", 0, 2}, {"0", 1, 2}}));
  EXPECT_EQ(group().state(), GroupState::kStable);
}

TEST_F(RecordsTest, MemberInAnUnknownStateOrWithoutATopologyMustRejoin) {
  RecordBuffer records;
  records.add(proto::StreamsGroupCurrentMemberAssignmentKey{"g", "a"},
              proto::StreamsGroupCurrentMemberAssignmentValue{.member_epoch = 2, .state = 9}, 0);
  for (int damage = 0; damage < 2; ++damage) {
    write(records);
    EXPECT_EQ(send({.member = "a", .epoch = 2}).status.error, ErrorCode::kFencedMemberEpoch);
    EXPECT_EQ(enter("a").assignment.value()[kActive].size(), 2U);
    records.clear();
    records.add_tombstone(proto::StreamsGroupTopologyKey{"g"});
  }
}

// KAFKA-20254
TEST_F(RecordsTest, GroupReplacesTheClassicGroupThatAnEarlierOffsetImplies) {
  send({.member = "a", .epoch = kLeaveEpoch});
  ASSERT_EQ(coordinator->delete_group("g"), ErrorCode::kNone);
  EXPECT_EQ(commit_offset("", -1, 0), ErrorCode::kNone);
  enter("b");
  coordinator::compact(*log, disk, true);
  start();
  EXPECT_EQ(active("b"), (Numbers{0, 1}));
  EXPECT_NE(coordinator->offsets().find("g", "t", 0), nullptr);
}

// KAFKA-19862
TEST_F(RecordsTest, TaskStaysHeldWhenAnOutdatedSecondHolderReleasesIt) {
  const CurrentAssignment holding = member("a").current;
  RecordBuffer records;
  add_current_assignment(records, "g", "b", holding);
  add_current_assignment(records, "g", "b", {.epoch = 2});
  write(records);
  EXPECT_FALSE(group().is_free_for(member("b"), {"0", 0}, kActive));
}

TEST_F(RecordsTest, InterruptedDeletionLeavesAGroupThatCanBeJoined) {
  send({.member = "a", .epoch = kLeaveEpoch});
  RecordBuffer records;
  records.add_tombstone(proto::StreamsGroupTargetAssignmentMetadataKey{"g"});
  write(records);
  set_group_config("streams.initial.rebalance.delay.ms", "3000");
  EXPECT_EQ(enter("b").member_epoch, 1);
}

TEST_F(RecordsTest, TruncatedRecordsAndLoneTombstonesChangeNothing) {
  RecordBuffer records;
  add_topology(records, "other", *group().topology());
  const Bytes value = records.value(0).value();
  constexpr int16_t kType = proto::StreamsGroupTopologyKey::kRecordType;
  for (size_t size = 0; size < value.size(); ++size)
    EXPECT_FALSE(streams().replay({.key = records.key(0), .value = value.first(size)}, kType));
  EXPECT_TRUE(streams().replay({.key = records.key(0)}, kType));
  EXPECT_EQ(coordinator->find_group("other"), nullptr);
}

}  // namespace
}  // namespace pelton::broker::streams_group::records_test
