#include <gtest/gtest.h>

#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pelton/serializer.h"
#include "tests/unit/client/producer/log_broker.h"

namespace pelton::client::test::try_send_test {
namespace {

Error offer(Producer& producer, Outcomes& outcomes, const std::string& value) {
  return producer.try_send({.topic = "t", .value = value}, outcomes.callback(value));
}

// Returns the values that the producer has accepted.
std::vector<std::string> fill(Producer& producer, Outcomes& outcomes) {
  std::vector<std::string> accepted;
  for (const std::string& value : numbered(1000, 100)) {
    if (Error error = offer(producer, outcomes, value)) {
      EXPECT_EQ(error.code(), ErrorCode::kBufferExhausted);
      break;
    }
    accepted.push_back(value);
  }
  EXPECT_TRUE(accepted.size() > 5 && accepted.size() < 100) << accepted.size();
  return accepted;
}

Properties small_buffer() { return {{"buffer.memory", "8192"}, {"batch.size", "1024"}, {"max.block.ms", "3600000"}}; }

TEST(TrySend, KeepsRecordsInOrderUntilTheMetadataArrives) {
  LogBroker broker;
  broker.fake.set_metadata({.brokers = broker.metadata.brokers, .topics = {}});
  Producer producer = broker.producer(small_buffer());
  Outcomes outcomes;
  std::vector<std::string> accepted = fill(producer, outcomes);
  broker.fake.set_metadata(broker.metadata);
  ASSERT_FALSE(producer.flush());
  EXPECT_FALSE(offer(producer, outcomes, accepted.emplace_back("last")));
  ASSERT_FALSE(producer.close());
  EXPECT_EQ(offer(producer, outcomes, "late").code(), ErrorCode::kClosed);
  EXPECT_EQ(outcomes.values, accepted);
  EXPECT_EQ(broker.log().values, accepted);
}

TEST(TrySend, NeitherItNorStatisticsWaitForAStalledSender) {
  LogBroker broker(2);
  Producer producer = broker.producer(small_buffer().set("partitioner", "consistent"));
  std::promise<void> stalled;
  std::promise<void> resume;
  broker.inject({{Fault::kReject, proto::ErrorCode::kInvalidRecord}});
  producer.send({.topic = "t"}, [&](const RecordMetadata&, const Error&) {
    stalled.set_value();
    resume.get_future().wait();
  });
  stalled.get_future().wait();
  Outcomes outcomes;
  const size_t accepted = fill(producer, outcomes).size();
  EXPECT_EQ(producer.statistics().partitions.at({"t", 0}).pending_records, accepted);
  resume.set_value();
  ASSERT_FALSE(producer.close());

  const Statistics statistics = producer.statistics();
  ASSERT_EQ(statistics.partitions.size(), 1U);
  const PartitionStatistics& partition = statistics.partitions.at({"t", 0});
  size_t bytes = 0;
  for (const StoredBatch& batch : broker.log().batches) bytes += batch.bytes;
  EXPECT_EQ(partition.leader, 0);
  EXPECT_EQ(partition.records, accepted);
  EXPECT_EQ(partition.bytes, bytes);
  EXPECT_EQ(partition.pending_records, 0U);
  EXPECT_EQ(partition.failed_records, 1U);
  ASSERT_EQ(statistics.brokers.size(), 1U);
  EXPECT_GT(statistics.brokers[0].outgoing_bytes, bytes);
}

TEST(TrySend, ARefusalReachesTheInterceptorsAndLeavesTheCallbackUsable) {
  struct Recorder : ProducerInterceptor {
    void on_acknowledgement(const RecordMetadata&, const Error& error) override { codes.push_back(error.code()); }
    std::vector<ErrorCode> codes;
  };
  auto recorder = std::make_shared<Recorder>();
  LogBroker broker;
  auto typed = TypedProducer<std::string, std::string>::create({{"bootstrap.servers", broker.fake.address()}},
                                                               StringSerializer(), StringSerializer(),
                                                               {.interceptors = {recorder}});
  Outcomes outcomes;
  DeliveryCallback callback = outcomes.callback("");
  auto send_to = [&](const char* topic) { return typed->try_send({topic, "k", "v"}, std::move(callback)).code(); };
  EXPECT_EQ(send_to("a b"), ErrorCode::kInvalidTopic);
  EXPECT_EQ(send_to("t"), ErrorCode::kNone);
  ASSERT_FALSE(typed->producer().flush());
  EXPECT_EQ(outcomes.codes, std::vector{ErrorCode::kNone});
  EXPECT_EQ(recorder->codes, (std::vector{ErrorCode::kInvalidTopic, ErrorCode::kNone}));
}

}  // namespace
}  // namespace pelton::client::test::try_send_test
