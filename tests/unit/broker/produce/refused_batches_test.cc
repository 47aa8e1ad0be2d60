// Tests how long a refused batch holds later ones back, with a clock that the test advances.

#include "broker/data/produce/refused_batches.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "proto/messages/alter_client_quotas.h"
#include "reactor/base/duration.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::refused_batches_test {
namespace {

using proto::ErrorCode;

class SkippingIo final : public pelton::test::TestIo {
 public:
  uint64_t now_ns() override { return TestIo::now_ns() + skipped_ns_; }
  void skip(uint64_t time_ns) { skipped_ns_ += time_ns; }

 private:
  uint64_t skipped_ns_ = 0;
};

class ThrottlingBroker final : public test::ServedBroker {
 public:
  ThrottlingBroker() : ServedBroker(1) {}

  void skip(uint64_t time_ns) { io_->skip(time_ns); }

  // Each Produce request then mutes the connection for more than 60 s.
  void allow_one_byte_per_second() {
    using Alter = proto::AlterClientQuotasRequest;
    Alter::EntityData entity{.entity_type = "client-id", .entity_name = "test"};
    Alter::OpData operation{.key = "producer_byte_rate", .value = 1};
    Alter::EntryData entry{.entity = {&entity, 1}, .ops = {&operation, 1}};
    Alter request;
    request.entries = {&entry, 1};
    ASSERT_EQ(call<proto::AlterClientQuotasResponse>(request, 1).entries[0].error_code, 0);
  }

  // Sends one batch, and skips the throttle time of its response.
  ErrorCode produce_sequence(int32_t sequence) {
    proto::BatchBuilder builder({.producer_id = 7, .producer_epoch = 0, .base_sequence = sequence});
    builder.append(server->shards()[0]->loop().wall_ms(), std::nullopt, as_bytes("v"));
    std::vector<uint8_t> batch;
    EXPECT_TRUE(builder.build(batch).has_value());
    proto::ProduceRequest::PartitionProduceData data{.index = 0, .records = proto::Records::of(batch)};
    proto::ProduceRequest::TopicProduceData topic{.name = "t", .partition_data = {&data, 1}};
    proto::ProduceRequest request;
    request.acks = 1;
    request.topic_data = {&topic, 1};
    const auto response = call<proto::ProduceResponse>(request, 9);
    skip(ns_of_ms(response.throttle_time_ms + 100));
    return static_cast<ErrorCode>(response.responses[0].partition_responses[0].error_code);
  }

 private:
  std::unique_ptr<pelton::test::TestIo> make_io() override {
    auto io = std::make_unique<SkippingIo>();
    io_ = io.get();
    return io;
  }

  SkippingIo* io_ = nullptr;
};

struct RefusedBatchesTest : testing::Test {
  void SetUp() override {
    broker.start();
    ASSERT_EQ(broker.produce_sequence(0), ErrorCode::kUnknownTopicOrPartition);
    broker.create_topic("t");
    broker.allow_one_byte_per_second();
  }

  ThrottlingBroker broker;
};

TEST_F(RefusedBatchesTest, ARefusalOutlastsTheThrottleTimesOfLaterBatches) {
  for (const int32_t sequence : {1, 2, 3, 4}) {
    EXPECT_EQ(broker.produce_sequence(sequence), ErrorCode::kOutOfOrderSequenceNumber) << sequence;
  }
  for (const int32_t sequence : {0, 1}) EXPECT_EQ(broker.produce_sequence(sequence), ErrorCode::kNone) << sequence;
}

TEST_F(RefusedBatchesTest, ARefusalExpiresWhileTheConnectionIsNotMuted) {
  EXPECT_EQ(broker.produce_sequence(1), ErrorCode::kOutOfOrderSequenceNumber);
  broker.skip(RefusedBatches::kLifetimeNs);
  EXPECT_EQ(broker.produce_sequence(1), ErrorCode::kNone);
}

}  // namespace
}  // namespace pelton::broker::refused_batches_test
