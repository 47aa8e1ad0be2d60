// A long poll is no slow request, and neither is a request that waits behind it. The clock moves only by skip().
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/shard/delay_history.h"
#include "proto/messages/fetch.h"
#include "proto/messages/metadata.h"
#include "reactor/base/duration.h"
#include "tests/unit/broker/clocked_broker.h"

namespace pelton::broker::intended_waits_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

struct Layout {
  int shards = 1;
  int32_t partitions = 1;
  bool parked = false;
};

class IntendedWaitsTest : public ::testing::TestWithParam<Layout> {
 protected:
  void SetUp() override {
    if (GetParam().parked) broker_.config.shelve_fetches_above = 0;
    broker_.shuffle = false;  // A response that a worker encodes at random would wait for the stopped clock.
    broker_.start();
    broker_.create_topic("t", GetParam().partitions);
    broker_.set_clock_stopped(true);
  }
  void TearDown() override { broker_.set_clock_stopped(false); }

  uint64_t sum(uint64_t BrokerShard::* gauge) {
    uint64_t total = 0;
    for (const Shard* shard : broker_.server->shards()) total += broker_.server->shard(shard->id()).*gauge;
    return total;
  }

  void start_long_poll() {
    send_long_poll();
    broker_.turn_until([&] { return std::cmp_equal(sum(&BrokerShard::fetch_watches), GetParam().partitions); });
  }

  // Sends a fetch that waits for 4 s.
  void send_long_poll(int8_t isolation_level = 0) {
    std::vector<proto::FetchRequest::FetchPartition> partitions;
    partitions.reserve(GetParam().partitions);
    for (int32_t index = 0; index < GetParam().partitions; ++index)
      partitions.push_back({.partition = index, .fetch_offset = 0, .partition_max_bytes = 1000});
    proto::FetchRequest::FetchTopic topic{.topic = "t", .partitions = partitions};
    proto::FetchRequest fetch;
    fetch.max_wait_ms = 4000;
    fetch.min_bytes = 1;
    fetch.isolation_level = isolation_level;
    fetch.session_epoch = -1;
    fetch.topics = {&topic, 1};
    broker_.send(fetch, 12);
  }

  // Sends a long poll and a Metadata request. Returns the slow ones after `ms` have passed.
  std::vector<std::string> slow_after(int ms) {
    start_long_poll();
    broker_.send(proto::MetadataRequest{}, 12);
    broker_.turn_until([&] { return sum(&BrokerShard::unsent_bytes) > 0; });
    broker_.skip(ns_of_ms(ms));
    broker_.turn_until([&] { return sum(&BrokerShard::requests_in_flight) == 0; });

    std::vector<std::string> slow;
    for (const Shard* shard : broker_.server->shards()) {
      for (const auto& entry : broker_.server->shard(shard->id()).delays->requests.entries())
        if (entry.event.api != "CreateTopics") slow.emplace_back(entry.event.api);
    }
    return slow;
  }

  test::ClockedBroker broker_{GetParam().shards};
};

INSTANTIATE_TEST_SUITE_P(With, IntendedWaitsTest,
                         ::testing::Values(Layout{}, Layout{.parked = true}, Layout{.shards = 2, .partitions = 2}));

TEST_P(IntendedWaitsTest, ALongPollAndTheRequestBehindItAreNotSlow) { EXPECT_THAT(slow_after(4200), IsEmpty()); }

TEST_P(IntendedWaitsTest, BothAreSlowIfThePollEndsLate) {
  EXPECT_THAT(slow_after(5000), ElementsAre("Fetch", "Metadata"));
}

class LateShardTest : public IntendedWaitsTest {
 protected:
  BrokerShard& shard_with_request() {
    return broker_.server->shard(broker_.server->shard(0).requests_in_flight > 0 ? 0 : 1);
  }
  static void run_alone(BrokerShard& shard) {
    for (int turn = 0; turn < 100; ++turn) shard.shard.loop().run_turn(false);
  }
  static std::vector<int32_t> late_shards(const BrokerShard& origin) {
    std::vector<int32_t> late;
    for (const auto& entry : origin.delays->requests.entries())
      if (entry.event.api == "Fetch") late.push_back(entry.event.other_shard);
    return late;
  }
};

INSTANTIATE_TEST_SUITE_P(With, LateShardTest, ::testing::Values(Layout{.shards = 2, .partitions = 2}));

TEST_P(LateShardTest, AShardWithoutRecordsCannotDelayTheEndOfAPoll) {
  start_long_poll();
  BrokerShard& origin = shard_with_request();
  broker_.skip(ns_of_ms(4200));
  run_alone(origin);
  EXPECT_EQ(origin.requests_in_flight, 0U);
  EXPECT_THAT(late_shards(origin), IsEmpty());
}

TEST_P(LateShardTest, AFetchNamesTheShardThatDelaysItsRead) {
  start_long_poll();
  BrokerShard& origin = shard_with_request();
  broker_.skip(ns_of_ms(4200));
  broker_.turn_until([&] { return origin.requests_in_flight == 0; });
  const ShardId other = origin.shard.id() == 0 ? 1 : 0;
  send_long_poll(/*isolation_level=*/1);  // No subscription serves this reader yet.
  run_alone(origin);
  ASSERT_EQ(origin.requests_in_flight, 1U);
  broker_.skip(ns_of_ms(2000));
  broker_.turn_until([&] { return sum(&BrokerShard::fetch_watches) == 2; });
  broker_.skip(ns_of_ms(4200));
  broker_.turn_until([&] { return origin.requests_in_flight == 0; });
  EXPECT_THAT(late_shards(origin), ElementsAre(other));
}

}  // namespace
}  // namespace pelton::broker::intended_waits_test
