#include "broker/network/net/connection_load.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <random>
#include <thread>
#include <vector>

#include "broker/network/net/connection_set.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::connection_load_test {
namespace {

// Drives the affinities of imaginary TLS consumers on a broker whose clock the test advances.
class Placement : public testing::Test, public test::ServedBroker {
 protected:
  static constexpr ShardId kShards = 4;
  static constexpr uint64_t kLarge = 240'000;
  static constexpr uint64_t kSmall = 200;
  using Counts = std::array<int, kShards>;

  struct Consumer {
    ShardId shard;
    ShardId target;
    std::unique_ptr<ShardAffinity> affinity;
  };
  struct ManualIo final : pelton::test::TestIo {
    explicit ManualIo(Placement& owner) : test(owner) {}
    uint64_t now_ns() override { return (test.frozen_ns_ > 0 ? test.frozen_ns_ : TestIo::now_ns()) + test.ahead_ns_; }
    Placement& test;
  };

  Placement() : ServedBroker(kShards) {}
  std::unique_ptr<pelton::test::TestIo> make_io() override { return std::make_unique<ManualIo>(*this); }
  void SetUp() override {
    start();
    frozen_ns_ = server->shard(0).shard.io().now_ns();
    end_interval();
  }
  void TearDown() override {
    consumers_.clear();
    EXPECT_EQ(total_load(), 0U);
    frozen_ns_ = 0;
    stop();
  }

  ConnectionSet& set_of(ShardId shard) { return server->shard(shard).services->connections; }
  std::unique_ptr<ShardAffinity> affinity_on(ShardId shard) {
    return std::make_unique<ShardAffinity>(server->shard(shard), set_of(shard), true);
  }
  void add(int count, ShardId shard, ShardId target) {
    for (int i = 0; i < count; ++i) consumers_.push_back({shard, target, affinity_on(shard)});
  }
  void migrate(Consumer& consumer) {
    consumer.shard = consumer.affinity->destination();
    auto arrived = affinity_on(consumer.shard);
    arrived->arrive(consumer.affinity->depart());
    consumer.affinity = std::move(arrived);
    ++migrations_;
  }
  void end_interval() {
    ahead_ns_ += ShardAffinity::kIntervalNs;
    for (Shard* shard : server->shards()) shard->loop().run_turn(false);
    // The limit on the number of connections has its own tests.
    for (ShardId shard = 0; shard < kShards; ++shard) server->shard(shard).open_connections = 8;
  }
  void fetch(Consumer& consumer, uint64_t bytes) {
    ShardAffinity& affinity = *consumer.affinity;
    affinity.meter().count_receive();
    affinity.meter().count_request(100);
    if (share_a_partition_) affinity.meter().count_shared_wait();
    affinity.meter().count_response(bytes);
    if (affinity.note_target(consumer.target, RequestWork::kPartitions) && affinity.try_join(Pace::kBusy)) {
      migrate(consumer);
    }
  }
  // The number of requests of a consumer in an interval varies by 30%.
  void run(int intervals, uint64_t requests, uint64_t bytes) {
    for (int i = 0; i < intervals; ++i) {
      for (Consumer& each : consumers_) {
        for (uint64_t left = requests * (70 + random_() % 61) / 100; left > 0; --left) fetch(each, bytes);
      }
      end_interval();
      for (Consumer& each : consumers_) {
        each.affinity->end_interval();
        if (each.affinity->try_leave()) migrate(each);
      }
    }
  }
  Counts counts() const {
    Counts result{};
    for (const Consumer& each : consumers_) ++result[each.shard];
    return result;
  }
  uint64_t total_load() {
    uint64_t sum = 0;
    for (ShardId shard = 0; shard < kShards; ++shard) sum += set_of(0).load_of(shard).total;
    return sum;
  }

  std::vector<Consumer> consumers_;
  std::mt19937 random_{1};
  uint64_t frozen_ns_ = 0;
  uint64_t ahead_ns_ = 0;
  int migrations_ = 0;
  bool share_a_partition_ = true;
};

TEST_F(Placement, ALoneHeavyConsumerJoinsItsPartition) {
  add(1, 1, 2);
  run(50, 400, kLarge);
  EXPECT_EQ(counts(), (Counts{0, 0, 1, 0}));
  EXPECT_EQ(migrations_, 1);
}

TEST_F(Placement, ConsumersGatherWhileLightAndSpreadWhileHeavy) {
  add(4, 1, 2);
  run(10, 20, kSmall);
  EXPECT_EQ(counts(), (Counts{0, 0, 4, 0}));
  run(200, 50, kLarge);
  EXPECT_EQ(counts(), (Counts{1, 1, 1, 1}));
  EXPECT_EQ(migrations_, 4 + 3);
  run(50, 20, kSmall);
  EXPECT_EQ(counts(), (Counts{0, 0, 4, 0}));
}

TEST_F(Placement, AnUnevenNumberOfConsumersSettles) {
  add(6, 1, 2);
  run(20, 50, kLarge);
  migrations_ = 0;
  run(200, 50, kLarge);
  EXPECT_EQ(std::ranges::max(counts()), 2);
  EXPECT_EQ(migrations_, 0);
}

TEST_F(Placement, HeavyConsumersSwapShards) {
  for (ShardId shard = 0; shard < kShards; ++shard) add(1, shard, static_cast<ShardId>((shard + 1) % kShards));
  run(30, 10, kLarge);
  for (const Consumer& each : consumers_) EXPECT_EQ(each.shard, each.target);
}

TEST_F(Placement, ConsumersOfSeveralShardsSpread) {
  add(4, 1, kNoShard);
  run(20, 50, kLarge);
  EXPECT_EQ(counts(), (Counts{1, 1, 1, 1}));
}

TEST_F(Placement, LightConsumersLeaveABottleneck) {
  add(8, 2, 2);
  run(10, 2400, kSmall);
  EXPECT_LE(counts()[2], 5);
  EXPECT_EQ(migrations_, 8 - counts()[2]);
}

TEST_F(Placement, ACrowdOfLightConsumersSpreadsAndSettles) {
  add(200, 2, 2);
  run(50, 4, kSmall);
  migrations_ = 0;
  run(200, 4, kSmall);
  EXPECT_LE(std::ranges::max(counts()), 200 * 2 / kShards);
  EXPECT_LE(migrations_, 10);
}

TEST_F(Placement, LightConsumersOfDifferentPartitionsStayWithThem) {
  share_a_partition_ = false;
  add(200, 2, 2);
  run(50, 4, kSmall);
  EXPECT_EQ(migrations_, 0);
}

TEST_F(Placement, TheLoadOfIdleConnectionsExpires) {
  add(4, 2, 2);
  run(5, 50, kLarge);
  EXPECT_GT(total_load(), 0U);
  for (int i = 0; i < 25; ++i) end_interval();
  EXPECT_EQ(total_load(), 0U);
}

TEST(ConnectionLoadTest, AQuietClientStaysBesideABusyOne) {
  const ConnectionLoad quiet{.work = 5'000, .forwarding = 25'000};
  const Neighbours busy{.load = 900'000, .connections = 2};
  EXPECT_TRUE(should_join(quiet, busy, 0));
  EXPECT_FALSE(should_leave(quiet, busy, 0));
}

TEST(ConnectionLoadTest, DecompressionCountsAndPreemptionDoesNot) {
  for (const bool compressed : {false, true}) {
    TrafficMeter meter(0);
    for (int i = 0; i < 100; ++i) {
      meter.count_request(8192);
      meter.count_produce(8192, (compressed ? 60'000U : 2'000U) + (i % 2 == 0 ? 4'000'000U : 0U));
    }
    ConnectionLoad load;
    load.add(meter.read(ShardAffinity::kIntervalNs), false);
    EXPECT_EQ(load.heavy, compressed);
  }
}

TEST(ConnectionLoadTest, ThreadsShareTheSums) {
  std::array<ShardLoad, 2> shards;
  std::vector<std::jthread> threads(4);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      LoadEntry entry;
      for (size_t i = 0; i < 5000; ++i) {
        entry.set(shards[i % 2], 10, i % 3 == 0);
        EXPECT_LE(entry.other_total(shards[0]), 30U);
        EXPECT_LE(entry.other_local(shards[1]), 30U);
      }
    });
  }
  threads.clear();
  for (const ShardLoad& shard : shards) EXPECT_EQ(shard.total + shard.local, 0U);
}

}  // namespace
}  // namespace pelton::broker::connection_load_test
