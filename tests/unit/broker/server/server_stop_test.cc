// The orderly stop of a whole broker.
#include "proto/messages/produce.h"
#include "proto/records/batch_builder.h"
#include "tests/unit/broker/faulty_disk_broker.h"

namespace pelton::broker::server_stop_test {
namespace {

constexpr int32_t kPartitions = 40;

void produce_to_all(test::FaultyDiskBroker& broker, std::string_view topic) {
  proto::BatchBuilder builder;
  builder.append(broker.server->shards()[0]->loop().wall_ms(), std::nullopt, as_bytes("v"));
  std::vector<uint8_t> batch;
  ASSERT_TRUE(builder.build(batch).has_value());
  std::vector<proto::ProduceRequest::PartitionProduceData> partitions;
  for (int32_t i = 0; i < kPartitions; ++i) partitions.push_back({.index = i, .records = proto::Records::of(batch)});
  proto::ProduceRequest::TopicProduceData data{.name = topic, .partition_data = partitions};
  proto::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = 10'000;
  request.topic_data = {&data, 1};
  auto answer = broker.call<proto::ProduceResponse>(request, 9);
  for (const auto& partition : answer.responses[0].partition_responses) EXPECT_EQ(partition.error_code, 0);
}

// Thousands of logs that wait for the disk one after the other take longer than a stop may.
TEST(ServerStop, LogsThatAreNotSyncedAreSyncedTogether) {
  test::FaultyDiskBroker broker;
  broker.start();
  broker.create_topic("t", kPartitions, {{"flush.messages", "9223372036854775807"}});
  produce_to_all(broker, "t");
  ASSERT_EQ(broker.partition("t").log().synced_end().offset, 0);
  int before = broker.disk.syncs;
  EXPECT_TRUE(broker.stop());
  EXPECT_LT(broker.disk.syncs - before, kPartitions / 2);
  broker.start();
  EXPECT_EQ(broker.partition("t", kPartitions - 1).log().synced_end().offset, 1);
}

}  // namespace
}  // namespace pelton::broker::server_stop_test
