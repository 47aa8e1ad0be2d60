// The rebalance of a large classic group stays within the work budget, and no event sees a part of one of its passes.
#include <poll.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "proto/messages/find_coordinator.h"
#include "tests/unit/broker/group/group_fixture.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::group::classic_steps_test {
namespace {

// A member costs 4 units, and each step gets its first few items.
constexpr size_t kMaxPerStep = (WorkBudget::kMaxUnits + 4 * WorkBudget::kExpensive) / 4;
constexpr size_t kMembers = 2 * kMaxPerStep + 500;
constexpr int32_t kSessionMs = 10'000;
constexpr int32_t kHeartbeatMs = kSessionMs / 2;
constexpr int32_t kRebalanceMs = 60'000;

template <class Waiter>
size_t count_responses(const std::vector<Waiter*>& waiters, ErrorCode error = ErrorCode::kNone) {
  return static_cast<size_t>(
      std::ranges::count_if(waiters, [&](const Waiter* one) { return one->answered && one->error == error; }));
}

// Each test begins in generation 1, after the JoinGroup responses. The first member leads.
class ClassicStepsTest : public GroupTest {
 protected:
  void SetUp() override {
    config.initial_rebalance_delay_ms = 0;
    GroupTest::SetUp();
    joins.push_back(&join({.instance_id = "leader"}));
    while (joins.size() < kMembers) joins.push_back(&join({.version = 3}));
    pass_ms(4);
    environment.finish_work();
    ASSERT_EQ(count_responses(joins), kMembers);
    for (const Joined* joined : joins) ids.push_back(joined->member_id);
  }

  ClassicGroup& group() { return *groups().find("g"); }
  bool has_task() { return coordinator->tasks().has_task("g"); }
  // Fires the timers that are due then, but runs no deferred work.
  void jump_ms(int64_t ms) { environment.fire_timers(environment.now_ns() + static_cast<uint64_t>(ms) * 1'000'000); }
  // The members send heartbeats until one interval before the timeout.
  void approach_rebalance_timeout() {
    for (int32_t waited = kHeartbeatMs; waited < kRebalanceMs; waited += kHeartbeatMs) {
      jump_ms(kHeartbeatMs);
      for (const std::string& id : ids) heartbeat(id, 1);
    }
  }
  // Queues a request behind the group's task, as its route does.
  void queue(std::function<void()> request) {
    ASSERT_TRUE(has_task());
    coordinator->tasks().wait(environment.budget(), "g",
                              coordinator::continue_with([request = std::move(request)](ErrorCode) { request(); }));
  }
  // Runs the deferred work, which must raise `progress` from at most one step to `total`.
  void expect_steps(const std::function<size_t()>& progress, size_t total) {
    EXPECT_LE(progress(), kMaxPerStep);
    while (environment.budget().has_deferred()) {
      const size_t before = progress();
      environment.run_iteration();
      EXPECT_LE(progress() - before, kMaxPerStep);
    }
    EXPECT_EQ(progress(), total);
  }
  void expect_removal_in_steps(size_t removed) {
    expect_steps([this] { return kMembers - group().members().size(); }, removed);
  }

  Joined& rejoin(size_t index) { return join({.member_id = ids[index], .protocols = {{"range", "changed"}}}); }
  void rejoin_followers() {
    joins.clear();
    for (size_t i = 1; i < kMembers; ++i) joins.push_back(&rejoin(i));
  }
  void sync_followers() {
    for (size_t i = 1; i < kMembers; ++i) syncs.push_back(&sync(ids[i], 1));
  }
  // Each member gets its own id as its assignment.
  void sync_leader() {
    for (const std::string& id : ids) assignments_.push_back({.member_id = id, .assignment = as_bytes(id)});
    coordinator->sync({.group_id = "g", .generation_id = 1, .member_id = ids[0], .assignments = assignments_},
                      leader_sync_);
    syncs.push_back(&leader_sync_);
  }
  void stabilize() {
    sync_followers();
    sync_leader();
    environment.finish_work();
    commit();
    environment.finish_work();
    ASSERT_EQ(count_responses(syncs), kMembers);
  }
  // Removes all members from this index on with one request.
  void leave_from(size_t first) {
    for (size_t i = first; i < kMembers; ++i) leaving_.push_back({.member_id = ids[i]});
    left.resize(leaving_.size());
    EXPECT_EQ(coordinator->leave("g", leaving_, left), ErrorCode::kNone);
  }

  std::vector<std::string> ids;
  std::vector<Joined*> joins;
  std::vector<Synced*> syncs;
  std::vector<proto::LeaveGroupResponse::MemberResponse> left;

 private:
  Synced leader_sync_;
  std::vector<proto::SyncGroupRequest::SyncGroupRequestAssignment> assignments_;
  std::vector<proto::LeaveGroupRequest::MemberIdentity> leaving_;
};

TEST_F(ClassicStepsTest, TheLeaderGetsItsMembersFirstAndTheOthersFollowInSteps) {
  rejoin_followers();
  const Joined& leader = rejoin(0);
  size_t steps = 1;
  for (; !leader.answered; ++steps) {
    ASSERT_EQ(count_responses(joins), 0U);
    ASSERT_LT(steps, 10U);
    environment.run_iteration();
  }
  EXPECT_GE(steps, 3U) << "the leader's list needs three budgets";
  EXPECT_EQ(leader.members.size(), kMembers);
  EXPECT_EQ(state(), GroupState::kCompletingRebalance);
  expect_steps([this] { return count_responses(joins); }, kMembers - 1);
  EXPECT_TRUE(std::ranges::all_of(joins, [](const Joined* one) { return one->generation == 2; }));
}

TEST_F(ClassicStepsTest, TheAssignmentIsCollectedAndDeliveredInSteps) {
  commit();
  const int64_t end = log->next_offset();
  sync_followers();
  sync_leader();
  size_t steps = 1;
  for (; has_task(); ++steps) environment.run_iteration();
  EXPECT_GE(steps, 8U) << "each of the four passes needs two budgets";
  EXPECT_EQ(count_responses(syncs), 0U);
  EXPECT_EQ(coordinator->last_group_change("g"), end);
  commit();
  EXPECT_EQ(log->next_offset(), end + 1);
  EXPECT_EQ(state(), GroupState::kStable);
  expect_steps([this] { return count_responses(syncs); }, kMembers);
  for (size_t i = 0; i < kMembers; ++i) ASSERT_EQ(syncs[i]->assignment, ids[(i + 1) % kMembers]);
  start();
  for (const std::string& id : ids) ASSERT_EQ(sync(id, 1).assignment, id);
}

TEST_F(ClassicStepsTest, TheRecordHasTheBytesOfOneThatIsEncodedAtOnce) {
  stabilize();
  RecordBuffer whole;
  add_group_metadata(whole, group());
  std::vector<uint8_t> expected(proto::kBatchHeaderSize);
  proto::append_record({.key = whole.key(0), .value = whole.value(0)}, expected);
  GroupRecordEncoder encoder(group(), &ClassicMember::assignment);
  for (const auto& [id, member] : group().members()) encoder.measure(*member);
  encoder.begin();
  for (const auto& [id, member] : group().members()) encoder.add(*member);
  EXPECT_TRUE(encoder.finish() == expected);
}

TEST_F(ClassicStepsTest, ARejectedWriteFailsTheWaitingRequestsInSteps) {
  sync_followers();
  sync_leader();
  log->too_few_replicas = true;
  environment.finish_work();
  end_turn();
  EXPECT_EQ(state(), GroupState::kPreparingRebalance);
  expect_steps([this] { return count_responses(syncs, ErrorCode::kCoordinatorNotAvailable); }, kMembers);
  EXPECT_TRUE(group().member(ids.back())->proposed_assignment.empty());
}

TEST_F(ClassicStepsTest, AFailedLogEndsTheAssignmentBetweenItsSteps) {
  sync_followers();
  sync_leader();
  ASSERT_TRUE(has_task());
  log->fail(ErrorCode::kKafkaStorageError);  // The group's first record is not committed yet.
  environment.finish_work();
  EXPECT_EQ(count_responses(syncs, ErrorCode::kNotCoordinator), kMembers);
}

TEST_F(ClassicStepsTest, AJoinBeforeTheCommitFailsTheWaitingRequestsInSteps) {
  sync_followers();
  sync_leader();
  queue([this] { rejoin(1); });
  expect_steps([this] { return count_responses(syncs, ErrorCode::kRebalanceInProgress); }, kMembers);
  commit();
  EXPECT_EQ(state(), GroupState::kPreparingRebalance);
}

TEST_F(ClassicStepsTest, AJoinAfterTheCommitLetsEveryMemberGetItsAssignment) {
  sync_followers();
  sync_leader();
  environment.finish_work();
  commit();
  queue([this] { rejoin(1); });
  environment.finish_work();
  EXPECT_EQ(count_responses(syncs), kMembers);
  EXPECT_EQ(state(), GroupState::kPreparingRebalance);
}

TEST_F(ClassicStepsTest, TheCommitWaitsForALeaveThatIsInProgress) {
  sync_followers();
  sync_leader();
  environment.finish_work();
  leave_from(10);
  commit();
  expect_removal_in_steps(kMembers - 10);
  EXPECT_EQ(count_responses(syncs, ErrorCode::kUnknownMemberId), kMembers - 10);
  EXPECT_EQ(count_responses(syncs, ErrorCode::kRebalanceInProgress), 10U);
}

TEST_F(ClassicStepsTest, AllMembersLeaveInSteps) {
  stabilize();
  leave_from(0);
  expect_removal_in_steps(kMembers);
  EXPECT_TRUE(std::ranges::all_of(left, [](const auto& one) { return one.error_code == 0; }));
  commit();
  start();
  EXPECT_EQ(state(), GroupState::kEmpty);
}

TEST_F(ClassicStepsTest, MembersThatDoNotJoinAreRemovedInSteps) {
  const Joined& back = rejoin(1);
  environment.finish_work();
  approach_rebalance_timeout();
  jump_ms(kHeartbeatMs + 1);
  expect_removal_in_steps(kMembers - 2);
  EXPECT_EQ(back.members.size(), 2U) << "the static member stays";
}

TEST_F(ClassicStepsTest, MembersThatDoNotSyncAreRemovedInSteps) {
  const Synced& waiting = sync(ids[1], 1);
  approach_rebalance_timeout();
  jump_ms(kHeartbeatMs + 1);
  expect_removal_in_steps(kMembers - 1);
  EXPECT_EQ(waiting.error, ErrorCode::kRebalanceInProgress);
}

TEST_F(ClassicStepsTest, AJoinAheadOfAWaitingTimeoutDoesNotPostponeIt) {
  rejoin(1);
  environment.finish_work();
  approach_rebalance_timeout();
  leave_from(10);
  const Joined* last = nullptr;
  queue([&] { last = &rejoin(2); });
  jump_ms(kHeartbeatMs + 1);
  environment.finish_work();
  ASSERT_NE(last, nullptr);
  EXPECT_EQ(last->generation, 2);
  EXPECT_EQ(group().members().size(), 3U);
}

TEST_F(ClassicStepsTest, AStaticMemberIsStoredInSteps) {
  stabilize();
  const Joined& replacement = join({.instance_id = "leader"});
  size_t steps = 1;
  for (; has_task(); ++steps) environment.run_iteration();
  EXPECT_GE(steps, 5U);
  EXPECT_FALSE(replacement.answered);
  commit();
  EXPECT_TRUE(replacement.skip_assignment);
  start();
  EXPECT_EQ(sync(replacement.member_id, 1).assignment, ids[0]);
}

// The parameter is the number of iterations between the last join and the event.
class BetweenJoinStepsTest : public ClassicStepsTest, public testing::WithParamInterface<int> {
 protected:
  void SetUp() override {
    ClassicStepsTest::SetUp();
    rejoin_followers();
    environment.finish_work();
    jump_ms(kSessionMs - 5);
    joins.push_back(&rejoin(0));
    for (int i = 0; i < GetParam(); ++i) environment.run_iteration();
    ASSERT_TRUE(has_task());
  }
  void expect_whole_generation() {
    environment.finish_work();
    EXPECT_EQ(count_responses(joins), kMembers);
    EXPECT_EQ(joins.back()->members.size(), kMembers);
    EXPECT_EQ(group().generation(), 2);
  }
};

TEST_P(BetweenJoinStepsTest, ANewMemberStartsTheNextRebalance) {
  const Joined* added = nullptr;
  queue([&] { added = &join({.version = 3}); });
  expect_whole_generation();
  ASSERT_NE(added, nullptr);
  EXPECT_FALSE(added->answered);
  EXPECT_EQ(state(), GroupState::kPreparingRebalance);
}

TEST_P(BetweenJoinStepsTest, ALeaveStartsTheNextRebalance) {
  queue([this] { EXPECT_EQ(leave(ids[1]), ErrorCode::kNone); });
  expect_whole_generation();
  EXPECT_EQ(group().members().size(), kMembers - 1);
  EXPECT_EQ(state(), GroupState::kPreparingRebalance);
}

TEST_P(BetweenJoinStepsTest, ACallerThatCannotWaitSeesTheNewGeneration) {
  EXPECT_EQ(heartbeat(ids[1], 1), ErrorCode::kIllegalGeneration);
  EXPECT_EQ(count_responses(joins), kMembers);
}

TEST_P(BetweenJoinStepsTest, ASessionThatRunsOutBeginsAgainWithItsResponse) {
  jump_ms(10);
  expect_whole_generation();
  EXPECT_EQ(group().members().size(), kMembers);
  EXPECT_EQ(state(), GroupState::kCompletingRebalance);
}

TEST_P(BetweenJoinStepsTest, UnloadingFailsTheRemainingJoins) {
  const size_t sent = count_responses(joins);
  runtime->unload(ErrorCode::kNotCoordinator);
  environment.finish_work();
  EXPECT_EQ(count_responses(joins, ErrorCode::kNotCoordinator), kMembers - sent);
  EXPECT_EQ(memory.used(), 0U);
}

INSTANTIATE_TEST_SUITE_P(Iterations, BetweenJoinStepsTest, testing::Range(0, 4));

// Each member but the leader has its own connection to a real broker, and waits for its JoinGroup response.
class RebalanceSendsTest : public testing::Test {
 protected:
  static constexpr size_t kConnections = 200;
  static constexpr size_t kMaxSends = 70;
  static constexpr int16_t kVersion = 3;

  void SetUp() override {
    broker_.shuffle = false;
    broker_.config.group_initial_rebalance_delay_ms = 0;
    broker_.config.offsets_topic_num_partitions = 1;
    broker_.start();
    broker_.call<proto::FindCoordinatorResponse>(proto::FindCoordinatorRequest{.key = "g"}, 3);
    broker_.turn_until([this] { return groups().find("g").coordinator != nullptr; });
    leader_ = broker_.call<proto::JoinGroupResponse>(join_, kVersion).member_id;
    for (size_t i = 1; i <= kConnections; ++i) {
      broker_.send(join_, kVersion);
      sockets_.push_back({.fd = broker_.reconnect(), .events = POLLIN});
      broker_.turn_until([&] { return groups().find("g").coordinator->groups().find("g")->awaiting_join() == i; });
    }
    join_.member_id = leader_;
  }
  void TearDown() override { close_from(0); }

  void close_from(size_t first) {
    for (; sockets_.size() > first; sockets_.pop_back()) ::close(sockets_.back().fd);
  }
  GroupShard& groups() { return broker_.server->shard(0).services->groups; }
  size_t responses() { return static_cast<size_t>(::poll(sockets_.data(), sockets_.size(), 0)); }
  void expect_sends_in_steps() {
    size_t seen = responses();
    broker_.turn_until([&] {
      const size_t before = std::exchange(seen, responses());
      EXPECT_LE(seen - before, kMaxSends);
      return seen == sockets_.size();
    });
  }

  test::ServedBroker broker_{1};
  proto::JoinGroupRequest::JoinGroupRequestProtocol protocol_{.name = "range"};
  proto::JoinGroupRequest join_{.group_id = "g",
                                .session_timeout_ms = 600'000,
                                .rebalance_timeout_ms = 600'000,
                                .protocol_type = "consumer",
                                .protocols = {&protocol_, 1}};
  std::string leader_;
  std::vector<pollfd> sockets_;
};

TEST_F(RebalanceSendsTest, AnIterationSendsFewResponses) {
  broker_.send(join_, kVersion);
  expect_sends_in_steps();
}

TEST_F(RebalanceSendsTest, ClosedConnectionsDoNotKeepResponsesFromOthers) {
  broker_.send(join_, kVersion);
  broker_.turn_until([this] { return responses() > 0; });
  close_from(kConnections / 2);
  expect_sends_in_steps();
}

TEST_F(RebalanceSendsTest, AnUnloadedCoordinatorFailsFewRequestsInAnIteration) {
  static_cast<CoordinatorPartition*>(groups().find("g").writer)->unload(ErrorCode::kNotCoordinator);
  expect_sends_in_steps();
}

TEST_F(RebalanceSendsTest, ShutdownBetweenStepsIsClean) {
  broker_.send(join_, kVersion);
  broker_.turn_until([this] { return responses() > 0; });
  broker_.server->request_stop();
  broker_.turn_until([this] { return responses() == sockets_.size(); });
  close_from(0);  // The broker would wait for its clients to close.
  EXPECT_TRUE(broker_.stop());
}

}  // namespace
}  // namespace pelton::broker::group::classic_steps_test
