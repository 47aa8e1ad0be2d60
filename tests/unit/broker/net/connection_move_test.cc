// A connection whose requests all go to one other shard moves there.
#include "broker/coordinator/group/group_lookup.h"
#include "broker/network/net/connection_set.h"
#include "proto/messages/fetch.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/heartbeat.h"
#include "proto/messages/list_offsets.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::connection_move_test {
namespace {

constexpr int kUntilItMoves = 33;  // requests in a row
constexpr uint64_t kSlowNs = 1'000'000'000;  // or for so long

// One whose clock can be put forward.
class HastyBroker final : public test::ServedBroker {
 public:
  ~HastyBroker() override { stop(); }
  void pass(uint64_t time_ns) { ahead_ns_ += time_ns; }

 private:
  struct HastyIo final : pelton::test::TestIo {
    explicit HastyIo(const uint64_t& ahead) : ahead_ns(ahead) {}
    uint64_t now_ns() override { return TestIo::now_ns() + ahead_ns; }
    const uint64_t& ahead_ns;
  };
  std::unique_ptr<pelton::test::TestIo> make_io() override { return std::make_unique<HastyIo>(ahead_ns_); }

  uint64_t ahead_ns_ = 0;
};

// A fetch that looks for its session on the other shard reads from both when it is home again.
TEST(ConnectionMove, ARequestThatComesHomeLateSendsItNowhereElse) {
  test::ServedBroker broker;
  broker.start();
  broker.create_topic("t", 2);
  bool at_first = broker.server->shard(0).services->connections.open_connections() > 0;
  BrokerShard& here = broker.server->shard(at_first ? 0 : 1);
  BrokerShard& there = broker.server->shard(at_first ? 1 : 0);
  uint64_t before = here.counters.requests;

  proto::FetchRequest::FetchPartition both[] = {{.partition = 0, .partition_max_bytes = 1 << 20},
                                                {.partition = 1, .partition_max_bytes = 1 << 20}};
  proto::FetchRequest::FetchTopic fetched{.topic = "t", .partitions = both};
  proto::FetchRequest fetch;
  fetch.session_id = 1;  // nobody's
  fetch.topics = {&fetched, 1};
  broker.send(fetch, 12);
  proto::ListOffsetsRequest::ListOffsetsPartition partition{.timestamp = -1};
  partition.partition_index = here.catalog->find_partition("t", 0)->shard == there.shard.id() ? 0 : 1;
  proto::ListOffsetsRequest::ListOffsetsTopic asked{.name = "t", .partitions = {&partition, 1}};
  proto::ListOffsetsRequest offsets;
  offsets.topics = {&asked, 1};
  for (int i = 0; i < kUntilItMoves; ++i) broker.send(offsets, 7);

  // All are read before the other shard does anything.
  while (here.counters.requests < before + 1 + kUntilItMoves) here.shard.loop().run_turn(false);
  broker.turn_until([&] { return there.counters.connections_moved_here == 1; });
  EXPECT_EQ(here.requests_in_flight, 0u) << "all are answered";
}

// A client that sends all it can, and so has always sent more already, to a partition of the other shard.
class PipelinedMove : public testing::Test {
 protected:
  static constexpr uint64_t kBehind = 7;

  void SetUp() override {
    broker.start();
    broker.create_topic("t", 2);
    bool at_first = broker.server->shard(0).services->connections.open_connections() > 0;
    here = &broker.server->shard(at_first ? 0 : 1);
    there = &broker.server->shard(at_first ? 1 : 0);
    here->counters.requests = 0;
  }
  void send(uint64_t requests) {
    proto::ListOffsetsRequest::ListOffsetsPartition partition{.timestamp = -1};
    partition.partition_index = here->catalog->find_partition("t", 0)->shard == there->shard.id() ? 0 : 1;
    proto::ListOffsetsRequest::ListOffsetsTopic asked{.name = "t", .partitions = {&partition, 1}};
    proto::ListOffsetsRequest offsets;
    offsets.topics = {&asked, 1};
    for (uint64_t i = 0; i < requests; ++i) broker.send(offsets, 7);
  }
  void send_long_poll() {
    proto::FetchRequest::FetchPartition partition{.partition_max_bytes = 1 << 20};
    partition.partition = here->catalog->find_partition("t", 0)->shard == there->shard.id() ? 0 : 1;
    proto::FetchRequest::FetchTopic fetched{.topic = "t", .partitions = {&partition, 1}};
    proto::FetchRequest fetch;
    fetch.max_wait_ms = 600'000;
    fetch.min_bytes = 1;
    fetch.topics = {&fetched, 1};
    broker.send(fetch, 12);
  }
  static uint64_t closed(const BrokerShard& shard, CloseReason reason) {
    return shard.counters.connections_closed[static_cast<size_t>(reason)];
  }

  HastyBroker broker;
  BrokerShard* here = nullptr;
  BrokerShard* there = nullptr;
};

TEST_F(PipelinedMove, RequestsThatHaveComeGoAlong) {
  send(kUntilItMoves + kBehind);
  broker.turn_until([&] { return there->counters.requests == kBehind && there->requests_in_flight == 0; });
  EXPECT_EQ(there->counters.connections_moved_here, 1u);
  EXPECT_EQ(here->counters.requests, uint64_t{kUntilItMoves});
  broker.turn_until([&] { return here->services->connections.is_drained(); });
}

// To close it would be a reset, which takes from the client the answers that it has not received.
TEST_F(PipelinedMove, AShardThatStopsGivesItBack) {
  there->stopping = true;
  send(kUntilItMoves + kBehind);
  broker.turn_until([&] {
    EXPECT_FALSE(here->services->connections.is_drained());
    return here->counters.requests == kUntilItMoves + kBehind && here->requests_in_flight == 0;
  });
  EXPECT_EQ(there->counters.connections_moved_here, 0u);
  EXPECT_EQ(closed(*there, CloseReason::kStopping), 0u);
}

TEST_F(PipelinedMove, TheFirstBytesOnTheOtherShardAreNoTlsHello) {
  send(kUntilItMoves);
  broker.send_bytes(as_bytes("\x16\x03\x01\x02"));
  broker.turn_until([&] { return there->counters.connections_moved_here == 1; });
  broker.disconnect();
  broker.turn_until([&] { return there->services->connections.is_drained(); });
  EXPECT_EQ(closed(*there, CloseReason::kBadRequest), 1u);
}

TEST_F(PipelinedMove, ItDoesNotWaitForALongPollWhoseClientIsGone) {
  send(kUntilItMoves - 1);
  broker.turn_until([&] { return here->counters.requests == kUntilItMoves - 1 && here->requests_in_flight == 0; });
  send_long_poll();
  broker.turn_until([&] { return here->counters.requests == kUntilItMoves; });
  broker.disconnect();
  broker.pass(2 * kSlowNs);
  broker.turn_until([&] { return here->services->connections.is_drained(); });
  EXPECT_EQ(there->counters.connections_moved_here, 0u);
}

// A client whose first request for the other shard was a second ago.
class SlowMove : public PipelinedMove {
 protected:
  void SetUp() override {
    PipelinedMove::SetUp();
    ask();
    broker.pass(kSlowNs);
  }
  void ask() {
    send(1);
    proto::ListOffsetsResponse answer;
    broker.receive(answer, 7);
  }
};

TEST_F(SlowMove, TheNextRequestIsTakenAlong) {
  ask();
  EXPECT_EQ(there->counters.connections_moved_here, 0u);
  ask();
  EXPECT_EQ(there->counters.connections_moved_here, 1u);
  EXPECT_EQ(here->counters.requests, 2u);
  EXPECT_EQ(there->counters.requests, 1u);
}

TEST_F(SlowMove, ItHasAWiderLimitThanABusyOne) {
  there->open_connections += 1000;
  EXPECT_FALSE(here->services->connections.may_move_to(there->shard.id(), Request::Work::kPartitions));
  ask();
  ask();
  EXPECT_EQ(there->counters.connections_moved_here, 1u);
  there->open_connections = 2000;
  EXPECT_FALSE(here->services->connections.may_move_to(there->shard.id(), Request::Work::kPartitions, Pace::kSeldom));
  there->open_connections = 1;
}

TEST_F(SlowMove, ARequestThatComesInPartsArrives) {
  ask();
  using namespace std::string_view_literals;
  constexpr std::string_view kApiVersions = "\0\0\0\x0a\0\x12\0\0\0\0\0\x07\0\0"sv;
  broker.send_bytes(as_bytes(kApiVersions.substr(0, 3)));
  broker.turn_until([&] { return there->counters.connections_moved_here == 1; });
  broker.send_bytes(as_bytes(kApiVersions.substr(3)));
  broker.turn_until([&] { return there->counters.requests == 1; });
}

// One that waits for its move would not hear of its client's end until the wait is over.
TEST_F(SlowMove, ItIsReadWhileAFetchWaits) {
  send_long_poll();
  broker.turn_until([&] { return here->counters.requests == 2; });
  send(1);
  broker.turn_until([&] { return here->counters.requests == 3; });
  broker.disconnect();
  broker.turn_until([&] { return here->services->connections.is_drained(); });
  EXPECT_EQ(there->counters.connections_moved_here, 0u);
}

TEST(ConnectionMove, AMemberFollowsItsCoordinator) {
  HastyBroker broker;
  broker.start();
  broker.call<proto::FindCoordinatorResponse>(proto::FindCoordinatorRequest{.key = "g"}, 3);
  bool at_first = broker.server->shard(0).services->connections.open_connections() > 0;
  BrokerShard& here = broker.server->shard(at_first ? 0 : 1);
  BrokerShard& there = broker.server->shard(at_first ? 1 : 0);
  std::string name = "g";
  broker.turn_until([&] { return group::coordinator_place(*here.catalog, name).has_value(); });
  while (group::coordinator_place(*here.catalog, name)->shard != there.shard.id()) ++name[0];

  auto beat = [&] { broker.call<proto::HeartbeatResponse>(proto::HeartbeatRequest{.group_id = name}, 4); };
  beat();
  broker.pass(kSlowNs);
  beat();
  uint64_t hopped = here.counters.requests_hopped + there.counters.requests_hopped;
  beat();
  EXPECT_EQ(there.counters.connections_moved_here, 1u);
  EXPECT_EQ(here.counters.requests_hopped + there.counters.requests_hopped, hopped);
  EXPECT_EQ(there.member_connections, 1u);
  broker.turn_until([&] { return here.member_connections == 0; });
}

TEST(ConnectionMove, MembersKeepNobodyFromAPartitionsShard) {
  test::ServedBroker broker;
  broker.start();
  ConnectionSet& here = broker.server->shard(0).services->connections;
  BrokerShard& there = broker.server->shard(1);
  there.open_connections = 300;
  EXPECT_FALSE(here.may_move_to(1, Request::Work::kPartitions));
  there.member_connections = 300;
  EXPECT_TRUE(here.may_move_to(1, Request::Work::kPartitions));
  EXPECT_TRUE(here.may_move_to(1, Request::Work::kCoordinator));
  there.member_connections = 600;
  EXPECT_FALSE(here.may_move_to(1, Request::Work::kCoordinator));
}

}  // namespace
}  // namespace pelton::broker::connection_move_test
