// Upgrades, downgrades, classic members of consumer groups, and consumer groups in deletions and sweeps.
#include "broker/coordinator/classic/embedded_protocol.h"
#include "tests/unit/broker/group/fake_group.h"
#include "tests/unit/broker/group/migration_fixture.h"

namespace pelton::broker::group::group_migration_test {
namespace {

class MixedGroupTest : public MigrationTest {
 protected:
  Partitions partitions_of(const Synced& response) {
    auto assignment = read_assignment(as_bytes(response.assignment), *snapshot);
    EXPECT_TRUE(response.answered && response.error == ErrorCode::kNone && assignment);
    return assignment && !assignment->partitions.empty() ? assignment->partitions[0].partitions : Partitions{};
  }
  static Partitions partitions_of(const consumer_group::HeartbeatResult& result) {
    return result.assignment && !result.assignment->empty() ? result.assignment->front().partitions : Partitions{};
  }
  void commit_offset(std::string_view topic, std::string_view group_id = "g") {
    int16_t error = -1;
    OffsetCommitPartition partition{.topic = topic, .offset = 5, .error_code = &error};
    Done done;
    ASSERT_EQ(coordinator->commit_offsets({.version = 9, .group_id = group_id, .partitions = {&partition, 1}}, done),
              ErrorCode::kNone);
    commit();
  }
  bool has_offset(std::string_view topic) { return coordinator->offsets().find("g", topic, 0) != nullptr; }
  void expire() {
    coordinator->expire_offsets();
    pass_ms(3);
    commit();
  }
};

TEST_F(MixedGroupTest, AnUpgradeHandsPartitionsOverOnlyAfterTheirRevocation) {
  std::string a = classic_group();
  auto b = beat("b", 0);
  ASSERT_TRUE(b.status.ok()) << b.status.message;
  EXPECT_EQ(b.member_epoch, 2);
  EXPECT_EQ(partitions_of(b), Partitions{});
  EXPECT_EQ(status(), "consumer Reconciling 2");
  start();
  EXPECT_EQ(status(), "consumer Reconciling 2");

  EXPECT_EQ(heartbeat(a, 1), ErrorCode::kRebalanceInProgress);
  Joined& revoking = rejoin(a, {0, 1, 2, 3});
  EXPECT_EQ(revoking.generation, 1);
  EXPECT_EQ(revoking.leader, "");
  Partitions kept = partitions_of(synced(revoking));
  EXPECT_EQ(kept.size(), 2u);
  EXPECT_EQ(partitions_of(beat("b", 2)), Partitions{});

  EXPECT_EQ(heartbeat(a, 1), ErrorCode::kRebalanceInProgress);
  Joined& revoked = rejoin(a, kept);
  EXPECT_EQ(revoked.generation, 2);
  EXPECT_EQ(partitions_of(synced(revoked)), kept);
  Partitions all = partitions_of(beat("b", 2));
  all.insert(all.end(), kept.begin(), kept.end());
  std::ranges::sort(all);
  EXPECT_EQ(all, (Partitions{0, 1, 2, 3}));
  EXPECT_EQ(heartbeat(a, 2), ErrorCode::kNone);
  EXPECT_EQ(status(), "consumer Stable 2");
}

TEST_F(MixedGroupTest, AnUpgradeRespondsToMembersThatWaitInTheFirstRebalance) {
  Joined& waiting = join_dynamic({.protocols = {{"range", subscription_to_t()}}});
  ASSERT_FALSE(waiting.answered);
  ASSERT_EQ(beat("b", 0).member_epoch, 2);
  EXPECT_EQ(waiting.error, ErrorCode::kRebalanceInProgress);
  EXPECT_EQ(partitions_of(synced(rejoin(waiting.member_id))).size(), 2u);
}

TEST_F(MixedGroupTest, AGroupThatCannotBeUpgradedIsLeftUnchanged) {
  const JoinArgs valid{.protocols = {{"range", subscription_to_t()}}};
  const std::pair<std::string, JoinArgs> cases[] = {
      {assignment_in_t({0}, as_bytes(std::string_view("custom"))), valid},
      {assignment_in_t({0}).substr(0, 9), valid},
      {assignment_in_t({0}), {.protocols = {{"range", "\xFF\xFF"}}}},
      {assignment_in_t({0}), {.type = "connect", .protocols = valid.protocols}},
  };
  for (const auto& [assignment, args] : cases) {
    std::string a = classic_group(assignment, args);
    int64_t end = disk.next_offset;
    EXPECT_EQ(beat("b", 0).status.error, ErrorCode::kGroupIdNotFound);
    EXPECT_EQ(disk.next_offset, end);
    EXPECT_EQ(status(), "classic Stable 1");
    leave(a);
  }
}

TEST_F(MixedGroupTest, AGroupWhoseMembersShareAPartitionIsNotUpgraded) {
  Joined& a = join_dynamic({.protocols = {{"range", subscription_to_t()}}});
  Joined& b = join_dynamic({.protocols = {{"range", subscription_to_t()}}});
  pass_ms(2 * config.initial_rebalance_delay_ms + 2);
  sync(a.leader, 1, {{a.member_id, assignment_in_t({0, 1})}, {b.member_id, assignment_in_t({1, 2})}});
  commit();
  EXPECT_EQ(beat("c", 0).status.error, ErrorCode::kGroupIdNotFound);
  EXPECT_EQ(status(), "classic Stable 2");
}

TEST_F(MixedGroupTest, AConversionThatExceedsTheBatchSizeLeavesTheGroupUsable) {
  std::string a =
      classic_group(assignment_in_t({0}), {.protocols = {{"range", subscription_to_t() + std::string(5'000, 'x')}}});
  size_t limit = std::exchange(log->max_batch, 4'000);
  EXPECT_EQ(beat("b", 0).status.error, ErrorCode::kUnknownServerError);
  EXPECT_EQ(heartbeat(a, 1), ErrorCode::kNone);
  log->max_batch = limit;
  ASSERT_TRUE(beat("b", 0).status.ok());
  log->max_batch = 4'000;
  EXPECT_TRUE(beat("b", -1).status.ok());
  EXPECT_EQ(status(), "consumer Assigning 1");
}

TEST_F(MixedGroupTest, WithoutMigrationOnlyEmptyGroupsChangeTheirType) {
  set_policy(false, false);
  commit_offset("t");
  std::string a = classic_group();
  EXPECT_EQ(beat("b", 0).status.error, ErrorCode::kGroupIdNotFound);
  leave(a);
  ASSERT_TRUE(beat("b", 0).status.ok());
  EXPECT_EQ(rejoin("a").error, ErrorCode::kInconsistentGroupProtocol);
  beat("b", -1);
  start();
  EXPECT_EQ(status(), "consumer Empty 0");
  EXPECT_EQ(rejoin("a").error, ErrorCode::kUnknownMemberId);
  classic_group();
  start();
  EXPECT_EQ(status(), "classic Stable 1");
  EXPECT_TRUE(has_offset("t"));
}

TEST_F(MixedGroupTest, TheLastConsumerThatLeavesDowngradesTheGroup) {
  std::string a = classic_group(assignment_in_t({0, 1, 2, 3}),
                                {.protocols = {{"range", subscription_to_t()}, {"sticky", subscription_to_t()}}});
  beat("b", 0);
  beat("b", -1);
  EXPECT_EQ(status(), "classic PreparingRebalance 1");
  EXPECT_TRUE(groups().find("g")->member(a)->supports("sticky"));
  EXPECT_EQ(heartbeat(a, 2), ErrorCode::kRebalanceInProgress);
  Joined& joined = rejoin(a);
  EXPECT_EQ(joined.generation, 3);
  EXPECT_EQ(joined.leader, a);
  start();
  EXPECT_EQ(status(), "classic Stable 1");
  EXPECT_TRUE(coordinator->consumer_groups().all().empty());
}

TEST_F(MixedGroupTest, MembersRejoinAfterACrashInTheRebalanceOfADowngrade) {
  std::string a = classic_group();
  beat("b", 0);
  ASSERT_EQ(partitions_of(synced(rejoin(a))).size(), 2u);
  beat("b", -1);
  start();
  for (int32_t generation : {2, 3}) EXPECT_EQ(heartbeat(a, generation), ErrorCode::kIllegalGeneration);
  EXPECT_EQ(rejoin(a).leader, a);
  EXPECT_EQ(status(), "classic CompletingRebalance 1");
}

TEST_F(MixedGroupTest, AnUpgradeRightAfterADowngradeKnowsWhatEachMemberHolds) {
  classic_group();
  beat("b", 0);
  beat("b", -1);
  EXPECT_EQ(partitions_of(beat("c", 0)), Partitions{});
}

TEST_F(MixedGroupTest, AFullGroupIsNotUpgradedForAMemberThatCannotJoin) {
  set_policy(true, true, 4, 1);
  classic_group();
  EXPECT_EQ(beat("b", 0).status.error, ErrorCode::kGroupMaxSizeReached);
  EXPECT_EQ(status(), "classic Stable 1");
}

TEST_F(MixedGroupTest, AnExpiredSessionDowngradesTheGroup) {
  classic_group(assignment_in_t({0}), {.protocols = {{"range", subscription_to_t()}}, .session_ms = 100'000});
  beat("b", 0);
  pass_ms(45'010);
  EXPECT_EQ(status(), "classic PreparingRebalance 1");
}

TEST_F(MixedGroupTest, AStaticMemberChangesItsProtocolWithoutARebalance) {
  const JoinArgs classic{.instance_id = "i", .protocols = {{"range", subscription_to_t()}}};
  std::string old_id = classic_group(assignment_in_t({0, 1, 2, 3}), classic);
  auto upgraded = beat("b", 0, {}, "i");
  EXPECT_EQ(upgraded.member_epoch, 1);
  EXPECT_EQ(partitions_of(upgraded), (Partitions{0, 1, 2, 3}));
  EXPECT_EQ(heartbeat(old_id, 1, "i"), ErrorCode::kFencedInstanceId);

  beat("b", -2, {}, "i");
  Joined& downgraded = join(classic);
  commit();
  EXPECT_EQ(status(), "classic Stable 1");
  EXPECT_EQ(partitions_of(synced(downgraded)), (Partitions{0, 1, 2, 3}));
  start();
  EXPECT_EQ(heartbeat(downgraded.member_id, 1, "i"), ErrorCode::kNone);
}

TEST_F(MixedGroupTest, AStaticDowngradeRebalancesWhileAnotherMemberStillOwnsTheTarget) {
  classic_group();
  beat("b", 0, {}, "i");
  Joined& replacement = join({.instance_id = "i", .protocols = {{"range", subscription_to_t()}}});
  commit();
  EXPECT_EQ(status(), "classic PreparingRebalance 2");
  EXPECT_EQ(synced(replacement).error, ErrorCode::kRebalanceInProgress);
}

TEST_F(MixedGroupTest, ClassicMembersAloneKeepAConsumerGroupAssigned) {
  set_policy(true, false);
  std::string a = classic_group();
  beat("b", 0);
  EXPECT_EQ(partitions_of(synced(rejoin(a))).size(), 2u);
  beat("b", -1);
  EXPECT_EQ(heartbeat(a, 2), ErrorCode::kRebalanceInProgress);
  EXPECT_EQ(partitions_of(synced(rejoin(a))).size(), 4u);
  EXPECT_EQ(status(), "consumer Stable 1");

  set_policy(true, false, 6);
  coordinator->topics_changed({.changed = {snapshot->find("t")}});
  EXPECT_EQ(heartbeat(a, 3), ErrorCode::kRebalanceInProgress);
  EXPECT_EQ(partitions_of(synced(rejoin(a))).size(), 6u);
}

TEST_F(MixedGroupTest, ResponsesWaitForTheirRecords) {
  beat("b", 0);
  JoinArgs args{.protocols = {{"range", subscription_to_t({}, 1)}}};
  Joined& joined = join_dynamic(args);
  EXPECT_FALSE(joined.answered);
  commit();
  ASSERT_EQ(joined.error, ErrorCode::kNone);
  EXPECT_EQ(synced(joined).assignment, assignment_in_t({}, {}, 1));

  Joined& lost = join_dynamic(args);
  end_turn();
  log->fail(ErrorCode::kKafkaStorageError);
  EXPECT_EQ(lost.error, ErrorCode::kNotCoordinator);
}

TEST_F(MixedGroupTest, InvalidClassicRequestsAreRejected) {
  std::string a = classic_group();
  beat("b", 0);
  std::string valid = subscription_to_t({0, 1});
  for (size_t size = 0; size < valid.size(); ++size) {
    EXPECT_EQ(join({.member_id = "c", .protocols = {{"range", valid.substr(0, size)}}}).error,
              ErrorCode::kInconsistentGroupProtocol);
  }
  for (const JoinArgs& args : {JoinArgs{.protocols = {}}, JoinArgs{.protocols = {{"other", valid}}},
                               JoinArgs{.type = "connect", .protocols = {{"range", valid}}}}) {
    EXPECT_EQ(join(args).error, ErrorCode::kInconsistentGroupProtocol);
  }
  EXPECT_EQ(join({.member_id = a, .instance_id = "i", .protocols = {{"range", valid}}}).error,
            ErrorCode::kUnknownMemberId);
  EXPECT_EQ(heartbeat("b", 2), ErrorCode::kUnknownMemberId);
  EXPECT_EQ(heartbeat(a, 2), ErrorCode::kIllegalGeneration);
  EXPECT_EQ(sync(a, 1).error, ErrorCode::kRebalanceInProgress);
  EXPECT_EQ(leave("c"), ErrorCode::kUnknownMemberId);
  EXPECT_EQ(status(), "consumer Reconciling 2");
}

TEST_F(MixedGroupTest, EmbeddedPartitionsAreSortedAndCheckedAgainstTheCatalog) {
  std::string later_version = subscription_to_t({3, -1, 1, 3, 4, INT32_MAX}) + "more";
  later_version[1] = 9;
  auto subscription = read_subscription(as_bytes(later_version), *snapshot);
  ASSERT_TRUE(subscription);
  EXPECT_EQ(subscription->owned, (assignor::Assignment{{topic_id, {1, 3}}}));
  EXPECT_EQ(write_assignment({{Uuid{{8}}, {0}}}, as_bytes(later_version), *snapshot),
            to_blob(as_bytes(assignment_in_t({}))));
}

TEST_F(MixedGroupTest, AClassicMemberThatDoesNotSyncOrRejoinIsRemoved) {
  beat("b", 0);
  JoinArgs args{.protocols = {{"range", subscription_to_t()}}, .rebalance_ms = 100};
  join_dynamic(args);
  commit();
  pass_ms(110);
  EXPECT_EQ(status(), "consumer Assigning 1");

  Joined& joined = join_dynamic(args);
  commit();
  synced(joined);
  pass_ms(110);
  beat("c", 0);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(heartbeat(joined.member_id, joined.generation), ErrorCode::kRebalanceInProgress);
    pass_ms(60);
  }
  EXPECT_EQ(heartbeat(joined.member_id, joined.generation), ErrorCode::kUnknownMemberId);
}

TEST_F(MixedGroupTest, LeaveGroupRemovesMembersOfTheConsumerProtocol) {
  beat("b", 0, {}, "i");
  beat("c", 0);
  EXPECT_EQ(leave("c", "i"), ErrorCode::kFencedInstanceId);
  EXPECT_EQ(leave("", "i"), ErrorCode::kNone);
  EXPECT_EQ(leave("c"), ErrorCode::kNone);
  EXPECT_EQ(status(), "consumer Empty 0");
}

TEST_F(MixedGroupTest, DeletionSparesSubscribedTopicsAndGroupsWithMembers) {
  commit_offset("t");
  commit_offset("u");
  beat("b", 0);
  int16_t errors[2] = {};
  const OffsetDeletePartition partitions[] = {{"t", 0, &errors[0]}, {"u", 0, &errors[1]}};
  auto& ignored = coordinator::continue_with([](ErrorCode) {});
  EXPECT_EQ(coordinator->delete_offsets("g", partitions, ignored), ErrorCode::kNone);
  EXPECT_EQ(errors[0], proto::wire(ErrorCode::kGroupSubscribedToTopic));
  EXPECT_FALSE(has_offset("u"));
  EXPECT_EQ(coordinator->delete_group("g"), ErrorCode::kNonEmptyGroup);
  beat("b", -1);
  EXPECT_EQ(coordinator->delete_group("g"), ErrorCode::kNone);
  commit();
  EXPECT_EQ(memory.used(), 0u);
  start();
  EXPECT_EQ(status(), "none");
}

TEST_F(MixedGroupTest, OffsetsOfAConsumerGroupExpireUnlessItSubscribes) {
  config.offsets_retention_ms = 100;
  commit_offset("t");
  commit_offset("u");
  beat("b", 0);
  expire();
  EXPECT_TRUE(has_offset("u"));
  pass_ms(100);
  expire();
  EXPECT_TRUE(has_offset("t"));
  EXPECT_FALSE(has_offset("u"));
  beat("b", -1);
  expire();
  EXPECT_EQ(status(), "none");
}

TEST_F(MixedGroupTest, MemoryReliefDropsAnEmptyConsumerGroup) {
  beat("b", 0);
  beat("b", -1);
  coordinator->relieve();
  pass_ms(3);
  EXPECT_EQ(memory.used(), 0u);
}

TEST_F(MixedGroupTest, OffsetsKeepAGroupWhenTheJoinOfTheOtherProtocolIsRejected) {
  commit_offset("t");
  MemoryCharge ballast(memory);
  ballast.set(memory.limit());
  EXPECT_FALSE(beat("b", 0).status.ok());
  EXPECT_NE(status(), "none");
  ballast.set(0);
  beat("b", 0);
  beat("b", -1);
  ballast.set(memory.limit());
  EXPECT_EQ(join({}).error, ErrorCode::kCoordinatorLoadInProgress);
  commit();
  start();
  EXPECT_NE(status(), "none");
}

TEST_F(MixedGroupTest, OnlyAGroupWithOffsetsUsesTheLastQuarterWhateverItsProtocol) {
  MemoryCharge leftovers(memory);
  leftovers.set(memory.limit() / 4 * 3);
  EXPECT_EQ(beat("b", 0).status.error, ErrorCode::kCoordinatorLoadInProgress);
  EXPECT_EQ(join({}).error, ErrorCode::kCoordinatorLoadInProgress);
  leftovers.set(0);
  commit_offset("t");
  leftovers.set(memory.limit() / 4 * 3);
  EXPECT_TRUE(beat("b", 0).status.ok());
  beat("b", -1);
  EXPECT_EQ(join({}).error, ErrorCode::kMemberIdRequired);
}

TEST_F(MixedGroupTest, GroupsOfBothKindsAreVisitedInTheOrderOfTheirIds) {
  for (std::string_view id : {"z", "a", "h"}) commit_offset("t", id);
  beat("b", 0);
  std::string visited;
  for (const Group* next = coordinator->next_group({}); next != nullptr; next = coordinator->next_group(next->id()))
    visited += next->id();
  EXPECT_EQ(visited, "aghz");
}

TEST_F(MixedGroupTest, OnlyAReplayedValueTakesTheIdOfAnotherType) {
  GroupMap map;
  ClassicGroups classic(config, environment, *runtime, memory, *coordinator, map);
  ASSERT_TRUE(map.add(std::make_unique<FakeGroup>(FakeGroup::kThirdType, "g")));
  EXPECT_FALSE(map.add(std::make_unique<FakeGroup>(GroupType::kConsumer, "g")));
  proto::JoinGroupRequest::JoinGroupRequestProtocol protocol{.name = "range"};
  Joined rejected;
  classic.join({}, {.group_id = "g", .protocol_type = "consumer", .protocols = {&protocol, 1}}, rejected);
  EXPECT_EQ(rejected.error, ErrorCode::kInconsistentGroupProtocol);

  RecordBuffer records;
  add_new_group(records, ClassicGroup(classic, memory, "g", GroupState::kEmpty, 0));
  const auto type = load_be<int16_t>(records.key(0).data());
  ASSERT_TRUE(classic.replay({.key = records.key(0)}, type));
  ASSERT_NE(map.find("g"), nullptr);
  EXPECT_EQ(map.find("g")->type(), FakeGroup::kThirdType);
  ASSERT_TRUE(classic.replay({.key = records.key(0), .value = records.value(0)}, type));
  EXPECT_NE(classic.find("g"), nullptr);
}

}  // namespace
}  // namespace pelton::broker::group::group_migration_test
