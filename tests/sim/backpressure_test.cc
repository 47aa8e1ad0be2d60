// A producer that exceeds its disk's write budget waits, and other clients do not. The clock is simulated.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/load_config.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/produce.h"
#include "proto/records/batch_builder.h"
#include "storage/file/disk_scheduler.h"
#include "storage/file/write_budget.h"
#include "tests/sim/machine.h"

namespace pelton::sim::backpressure_test {
namespace {

constexpr size_t kFloodBatches = 40;
// A disk that pauses for this long does not count as hung.
constexpr uint64_t kSlowSyncNs = 2 * kSecond;

broker::BrokerConfig two_shards(World& /*world*/) {
  broker::ConfigSources sources;
  sources.overrides = {"node.id=1", "listeners=PLAINTEXT://127.0.0.1:9092", "log.dirs=/data", "pelton.shards=2"};
  std::vector<std::string> notices;
  return broker::load_config(sources, notices).value();
}

broker::BrokerConfig few_buffers(World& world) {
  broker::BrokerConfig config = two_shards(world);
  config.queued_max_request_bytes = 8 << 20;
  config.socket_request_max_bytes = 2 << 20;
  return config;
}

// Each response adds its base offset, or the negative error code, to a list.
class BackpressureTest : public testing::Test {
 protected:
  explicit BackpressureTest(broker::BrokerConfig (*config)(World&) = two_shards) : machine_(Machine::create(config)) {}

  void SetUp() override {
    ASSERT_TRUE(machine_.broker().start());
    large_ = &machine_.connect();
    small_ = &machine_.connect();
    proto::CreateTopicsRequest::CreatableTopic topic{.name = "t", .num_partitions = 1, .replication_factor = 1};
    machine_.ask(*small_, proto::CreateTopicsRequest{.topics = {&topic, 1}, .timeout_ms = 10'000}, 7);
    produce(*small_, -1, 1, small_results_);
    machine_.run_for(kSecond);
  }
  void TearDown() override {
    machine_.abort_links();
    machine_.broker().request_stop(BrokerProcess::Exit::kDestroy);
    machine_.until([&] { return !machine_.broker().running(); }, 1);
  }

  storage::Log& log() {
    const broker::TopicInfo& topic = *machine_.broker().shard(0).catalog->find("t");
    return machine_.broker().shard(topic.partition(0)->shard).partitions->find(topic.id, 0)->log();
  }
  storage::WriteBudget& budget() { return log().home()->scheduler->write_budget(); }

  static void produce(Link& link, int16_t acks, size_t bytes, std::vector<int64_t>& results,
                      std::string_view topic = "t") {
    proto::BatchBuilder builder;
    const std::vector<uint8_t> value(bytes);
    builder.append(0, std::nullopt, Bytes(value));
    std::vector<uint8_t> batch;
    ASSERT_TRUE(builder.build(batch));
    proto::ProduceRequest::PartitionProduceData data{.index = 0, .records = proto::Records::of(batch)};
    proto::ProduceRequest::TopicProduceData row{.name = topic, .partition_data = {&data, 1}};
    const proto::ProduceRequest request{.acks = acks, .timeout_ms = 10'000, .topic_data = {&row, 1}};
    const auto on_response = [&link, &results](proto::WireReader& in) {
      proto::ProduceResponse response;
      ASSERT_TRUE(link.decode(in, 9, response));
      const auto& result = response.responses[0].partition_responses[0];
      results.push_back(result.error_code == 0 ? result.base_offset : -result.error_code);
    };
    link.call(request, 9, acks == 0 ? Link::Handler() : on_response);
  }
  // Sends ten times the bound, and returns while the first sync is still in flight.
  void flood(int16_t acks, uint64_t sync_ns = kSlowSyncNs) {
    machine_.disk().faults.syncs_hang_until_ns = machine_.world().now_ns() + sync_ns;
    for (size_t i = 0; i < kFloodBatches; ++i) produce(*large_, acks, budget().bound() / 4, large_results_);
    machine_.run_for(kSlowSyncNs / 4 * 3);
  }

  Machine& machine_;
  Link* large_ = nullptr;
  Link* small_ = nullptr;
  std::vector<int64_t> large_results_;
  std::vector<int64_t> small_results_;
};

TEST_F(BackpressureTest, AFloodWaitsWithoutAnErrorAndKeepsItsOrder) {
  flood(1);
  EXPECT_EQ(log().next_offset(), 1 + 4);
  machine_.until([&] { return large_->unanswered() == 0; }, 5);
  std::vector<int64_t> expected(kFloodBatches);
  std::iota(expected.begin(), expected.end(), 1);
  EXPECT_EQ(large_results_, expected);
}

TEST_F(BackpressureTest, AFloodWithoutAcknowledgementsWaitsToo) {
  flood(0);
  EXPECT_EQ(log().next_offset(), 1 + 4);
  machine_.run_for(5 * kSecond);
  EXPECT_EQ(log().durable_end().offset, 1 + kFloodBatches);
}

TEST_F(BackpressureTest, ASmallWriterOfTheSamePartitionDoesNotWait) {
  flood(1);
  produce(*small_, 1, 1, small_results_);
  machine_.run_for(kSlowSyncNs / 8);
  EXPECT_EQ(small_results_, (std::vector<int64_t>{0, 1 + 4}));
}

TEST_F(BackpressureTest, AHungDiskStillAcknowledgesFromThePageCache) {
  flood(1, 60 * kSecond);
  machine_.run_for(storage::patience::kBound.silent_ns());
  EXPECT_EQ(large_results_.size(), kFloodBatches);
  machine_.disk().faults.syncs_hang_until_ns = 0;
  machine_.run_for(60 * kSecond);
}

TEST_F(BackpressureTest, WaitingBatchesGetAResponseWhenTheirTopicIsDeleted) {
  flood(1);
  std::string_view name = "t";
  machine_.ask(*small_, proto::DeleteTopicsRequest{.topic_names = {&name, 1}, .timeout_ms = 10'000}, 5);
  machine_.until([&] { return large_->unanswered() == 0; }, 5);
  EXPECT_EQ(large_results_.size(), kFloodBatches);
}

TEST_F(BackpressureTest, AClientThatLeavesHoldsNoRoom) {
  flood(1);
  machine_.abort_links();
  machine_.run_for(5 * kSecond);
  EXPECT_EQ(budget().unwritten_bytes(), 0U);
}

class FewBuffersTest : public BackpressureTest {
 protected:
  FewBuffersTest() : BackpressureTest(few_buffers) {}
};

TEST_F(FewBuffersTest, ManyWaitingProducersLeaveBuffersToOthers) {
  constexpr size_t kProducers = 60;
  constexpr size_t kBatchesOfEach = 4;
  constexpr size_t kBatchBytes = 500'000;
  machine_.disk().faults.syncs_hang_until_ns = machine_.world().now_ns() + kSlowSyncNs;
  for (size_t i = 0; i < kProducers; ++i) {
    Link& link = machine_.connect();
    for (size_t batch = 0; batch < kBatchesOfEach; ++batch) produce(link, 1, kBatchBytes, large_results_);
  }
  machine_.run_for(kSlowSyncNs / 2);
  produce(*small_, 1, kBatchBytes, small_results_, "unknown");
  machine_.run_for(kSlowSyncNs / 4);
  EXPECT_EQ(small_->unanswered(), 0U);
  EXPECT_LE(log().next_offset(), 2 * kProducers) << "the producers still wait";
  machine_.until([&] { return large_results_.size() == kProducers * kBatchesOfEach; }, 5);
  EXPECT_EQ(log().next_offset(), 1 + (kProducers * kBatchesOfEach));
}

}  // namespace
}  // namespace pelton::sim::backpressure_test
