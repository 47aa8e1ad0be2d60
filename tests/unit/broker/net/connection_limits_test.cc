// A whole broker whose limits are asked by real connections; what a client cannot see is looked at between turns.

#include "broker/network/net/connection_limits.h"

#include <sys/resource.h>

#include "broker/core/request/request_memory.h"
#include "broker/network/net/connection_set.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::connection_limits_test {
namespace {

// Its clock can be put forward.
class ForwardIo final : public pelton::test::TestIo {
 public:
  explicit ForwardIo(const uint64_t& ahead_ns) : ahead_ns_(ahead_ns) {}
  uint64_t now_ns() override { return TestIo::now_ns() + ahead_ns_; }

 private:
  const uint64_t& ahead_ns_;
};

class ConnectionLimitsTest : public ::testing::Test, protected test::ServedBroker {
 protected:
  ~ConnectionLimitsTest() override {
    for (int socket : sockets_) ::close(socket);
    if (server != nullptr) stop();
  }
  int connect_one_more() { return connect_to(port()); }
  int connect_to(uint16_t its_port) {
    int socket = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(its_port);
    EXPECT_EQ(::connect(socket, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    sockets_.push_back(socket);
    return socket;
  }
  void drop(int socket) {
    std::erase(sockets_, socket);
    ::close(socket);
  }
  bool closed_by_broker(int socket) {
    char byte;
    return ::recv(socket, &byte, 1, MSG_DONTWAIT) == 0;
  }
  ConnectionLimits& limits() { return server->shard(kCatalogShard).services->catalog_shard->connection_limits; }
  ConnectionLimits::ListenerCount count() { return limits().listener_counts().front(); }
  size_t open() {
    return server->shard(0).services->connections.open_connections() +
           server->shard(1).services->connections.open_connections();
  }
  uint64_t closed_because(CloseReason reason) {
    uint64_t closed = 0;
    for (ShardId id = 0; id < 2; ++id)
      closed += server->shard(id).counters.connections_closed[static_cast<size_t>(reason)];
    return closed;
  }
  std::unique_ptr<pelton::test::TestIo> make_io() override { return std::make_unique<ForwardIo>(ahead_ns_); }

  std::vector<int> sockets_;
  uint64_t ahead_ns_ = 0;
};

TEST_F(ConnectionLimitsTest, CountsAreThoseOfAllShards) {
  start();
  turn_until([&] { return count().connections == 1; });
  for (int i = 0; i < 40; ++i) connect_one_more();
  turn_until([&] { return open() == 41; });
  EXPECT_EQ(count().connections, 41u);
  for (int i = 0; i < 40; ++i) drop(sockets_.back());
  turn_until([&] { return count().connections == 1; });
  EXPECT_EQ(open(), 1u);
  EXPECT_EQ(closed_because(CloseReason::kClient), 40u);
}

TEST_F(ConnectionLimitsTest, TheCountFollowsTheLimitDown) {
  start();
  for (int i = 0; i < 40; ++i) connect_one_more();
  turn_until([&] { return count().connections == 41; });
  auto& its_config = const_cast<BrokerConfig&>(server->shard(kCatalogShard).config);
  for (int most : {21, 11}) {
    its_config.connection_limits.all.max_connections = most;
    limits().on_config_changed();
    turn_until([&] {
      // One shard is ahead: what it closed is gone before the other has told of its own.
      for (int turn = 0; turn < 20; ++turn) server->shard(0).shard.loop().run_turn(false);
      return count().connections == static_cast<uint64_t>(most);
    });
  }
}

TEST_F(ConnectionLimitsTest, WhoWaitsGetsThePlaceInHisTurn) {
  config.connection_limits.all.max_connections = 2;
  start();
  connect_one_more();
  turn_until([&] { return open() == 2; });
  connect_one_more();
  turn_until([&] { return count().waiting == 1; });
  connect_one_more();
  turn_until([&] { return count().waiting == 2; });
  EXPECT_EQ(limits().waited(), 2u);
  drop(sockets_.front());
  turn_until([&] { return count().waiting == 1; });
  turn_until([&] { return open() == 2; });
  EXPECT_EQ(count().connections, 2u);
}

TEST_F(ConnectionLimitsTest, WhoGivesUpInLineTakesNothingOfTheRate) {
  config.connection_limits.all.creation_rate = 5;
  config.connection_limits.window_num = 2;
  start();
  auto accepted = [&] {
    return server->shard(0).counters.connections_accepted + server->shard(1).counters.connections_accepted;
  };
  for (int i = 0; i < 50; ++i) drop(connect_one_more());
  turn_until([&] { return accepted() == 51; });
  connect_one_more();
  const uint64_t ahead_before_ns = ahead_ns_;  // Only the simulated part of the wait counts.
  turn_until([&] {
    ahead_ns_ += 1'000'000;
    return accepted() == 52 && count().waiting == 0;
  });
  EXPECT_LT(ahead_ns_ - ahead_before_ns, 2'000'000'000u) << "behind all of them: nine seconds";
  turn_until([&] { return count().connections == 2; });
}

TEST_F(ConnectionLimitsTest, AStopDoesNotWaitForThoseInLine) {
  config.connection_limits.all.max_connections = 1;
  start();
  turn_until([&] { return open() == 1; });
  int waiting = connect_one_more();
  turn_until([&] { return count().waiting == 1; });
  EXPECT_TRUE(stop());
  EXPECT_TRUE(closed_by_broker(waiting));
}

TEST_F(ConnectionLimitsTest, ListenersTakeTurnsWithFreePlaces) {
  config.connection_limits.all.max_connections = 2;
  // Those of controllers are all held to it, together.
  uint16_t busy = free_port(), quiet = free_port();
  config.controller_listeners = {{.name = "BUSY", .bind = {"127.0.0.1", busy}},
                                 {.name = "QUIET", .bind = {"127.0.0.1", quiet}}};
  start();
  auto at = [&](size_t listener) { return limits().listener_counts()[listener]; };
  int admitted[] = {connect_to(busy), connect_to(busy)};
  turn_until([&] { return at(1).connections == 2; });
  connect_to(quiet);
  turn_until([&] { return at(2).waiting == 1; });
  for (int socket : admitted) {
    connect_to(busy);
    turn_until([&] { return at(1).waiting == 1; });
    drop(socket);
    turn_until([&] { return at(1).waiting + at(2).waiting == 1; });
  }
  EXPECT_EQ(at(2).connections, 1u);
}

TEST_F(ConnectionLimitsTest, ConnectionsBeyondTheDescriptorsWait) {
  start();
  EXPECT_GT(limits().most(), 0u);
  rlimit limit{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &limit), 0);
  EXPECT_LT(limits().most(), limit.rlim_cur - limit.rlim_cur / 40);
}

TEST(RequestMemory, TellsWhoWaitsWhenThereIsRoomAgain) {
  pelton::test::TestIo io;
  Loop loop(io);
  RequestMemory memory(loop, 100'000);
  size_t one = 0, two = 0;
  memory.charge(one, 60'000);
  EXPECT_EQ(memory.left(), RequestMemory::kLeast);
  EXPECT_FALSE(memory.is_short());
  memory.charge(two, 40'000);
  EXPECT_TRUE(memory.is_short());
  struct Waiter {
    void told(int32_t) { ++times; }
    int times = 0;
    BufferWaiter waiter{Completion::bind<&Waiter::told>(this)};
  } waits;
  memory.wait(waits.waiter);
  memory.charge(two, 40'001);
  loop.run_turn(false);
  EXPECT_EQ(waits.times, 0);
  memory.charge(two, 39'999);
  loop.run_turn(false);
  loop.run_turn(false);
  EXPECT_EQ(waits.times, 1);
  memory.charge(one, 0);
  memory.charge(two, 0);
  EXPECT_EQ(memory.used_bytes(), 0u);
}

}  // namespace
}  // namespace pelton::broker::connection_limits_test
