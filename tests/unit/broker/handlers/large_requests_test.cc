// Requests for many partitions are served in steps. The shuffled event loops end each step after a few items.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/data/fetch/fetch_session.h"
#include "proto/messages/delete_records.h"
#include "proto/messages/fetch.h"
#include "proto/messages/list_offsets.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::large_requests_test {
namespace {

constexpr int32_t kPartitions = 160;
// A step ends after each item with a probability of 1/8, so it practically never has this many.
constexpr size_t kMaxStep = 140;

class LargeRequestsTest : public ::testing::Test {
 protected:
  BrokerShard& shard() { return broker_.server->shard(0); }

  void start(int32_t partitions) {
    broker_.start();
    broker_.create_topic("t", partitions, {{"flush.messages", "9223372036854775807"}});
  }

  // Appends the frame of a Produce request with one record for each partition from `first` on.
  void add_produce(std::vector<uint8_t>& frames, int32_t first, int16_t acks) {
    constexpr int16_t kVersion = 9;
    constexpr auto kKey = static_cast<int16_t>(proto::ApiKey::kProduce);
    proto::BatchBuilder builder;
    builder.append(shard().shard.loop().wall_ms(), std::nullopt, as_bytes("v"));
    std::vector<uint8_t> batch;
    ASSERT_TRUE(builder.build(batch).has_value());
    std::vector<proto::ProduceRequest::PartitionProduceData> partitions;
    for (int32_t index = first; index < kPartitions; ++index)
      partitions.push_back({.index = index, .records = proto::Records::of(batch)});
    proto::ProduceRequest::TopicProduceData topic{.name = "t", .partition_data = partitions};
    const proto::ProduceRequest request{.acks = acks, .timeout_ms = 10'000, .topic_data = {&topic, 1}};
    const size_t size = proto::request_header_size(kKey, kVersion, "test") + request.size(kVersion);
    const size_t begin = frames.size();
    frames.resize(begin + proto::kFrameSizeBytes + size);
    proto::WireWriter out(MutableBytes(frames).subspan(begin));
    out.write_i32(static_cast<int32_t>(size));
    proto::write_request_header(out, kKey, kVersion, first, "test");
    request.encode(out, kVersion);
  }

  size_t partitions_with_records() {
    size_t count = 0;
    shard().partitions->for_each([&](Partition& each) {
      if (each.id().topic == "t" && !each.log().unopened() && each.log().next_offset() > 0) ++count;
    });
    return count;
  }

  test::ServedBroker broker_{1};
};

TEST_F(LargeRequestsTest, ProduceAppendsInStepsAndALaterRequestDoesNotOvertakeIt) {
  start(kPartitions);
  std::vector<uint8_t> frames;
  add_produce(frames, 0, 0);
  add_produce(frames, kPartitions - 1, 1);
  broker_.send_bytes(frames);
  size_t appended = 0;
  broker_.turn_until([&] {
    const size_t before = std::exchange(appended, partitions_with_records());
    EXPECT_LE(appended - before, kMaxStep);
    return appended == kPartitions;
  });
  proto::ProduceResponse response;
  broker_.receive(response, 9);
  ASSERT_EQ(response.responses.size(), 1U);
  ASSERT_EQ(response.responses[0].partition_responses.size(), 1U);
  EXPECT_EQ(response.responses[0].partition_responses[0].base_offset, 1);
}

TEST_F(LargeRequestsTest, FetchReadsAndWaitsInSteps) {
  start(kPartitions);
  std::vector<proto::FetchRequest::FetchPartition> partitions;
  partitions.reserve(kPartitions);
  for (int32_t index = 0; index < kPartitions; ++index)
    partitions.push_back({.partition = index, .fetch_offset = 0, .partition_max_bytes = 1 << 20});
  proto::FetchRequest::FetchTopic topic{.topic = "t", .partitions = partitions};
  proto::FetchRequest request;
  request.max_wait_ms = 20'000;
  request.min_bytes = 1;
  request.session_epoch = 0;
  request.topics = {&topic, 1};
  broker_.send(request, 12);
  uint64_t visits = shard().services->sessions.visits();
  uint64_t watches = 0;
  broker_.turn_until([&] {
    const uint64_t visits_before = std::exchange(visits, shard().services->sessions.visits());
    const uint64_t watches_before = std::exchange(watches, shard().fetch_watches);
    EXPECT_LE(visits - visits_before, kMaxStep);
    EXPECT_LE(watches - watches_before, kMaxStep);
    return watches == kPartitions;
  });
  EXPECT_EQ(shard().services->sessions.partitions(), size_t{kPartitions});
  broker_.disconnect();
  broker_.turn_until([&] { return shard().requests_in_flight == 0; });
  EXPECT_EQ(shard().fetch_watches, 0U);
  EXPECT_EQ(shard().delayed_fetches, 0U);
}

TEST_F(LargeRequestsTest, ALargeResponseIsCompleteAndItsErrorsAreCounted) {
  constexpr int32_t kAsked = 5'000;
  start(1);
  std::vector<proto::ListOffsetsRequest::ListOffsetsPartition> partitions;
  partitions.reserve(kAsked);
  for (int32_t index = 0; index < kAsked; ++index) partitions.push_back({.partition_index = index, .timestamp = -1});
  proto::ListOffsetsRequest::ListOffsetsTopic topic{.name = "t", .partitions = partitions};
  proto::ListOffsetsRequest request;
  request.topics = {&topic, 1};
  const auto response = broker_.call<proto::ListOffsetsResponse>(request, 7);
  ASSERT_EQ(response.topics.size(), 1U);
  ASSERT_EQ(response.topics[0].partitions.size(), size_t{kAsked});
  EXPECT_EQ(response.topics[0].partitions.front().offset, 0);
  EXPECT_EQ(response.topics[0].partitions.back().partition_index, kAsked - 1);
  const std::vector<ErrorCount> errors = shard().request_metrics.errors();
  ASSERT_EQ(errors.size(), 1U);
  EXPECT_EQ(errors[0].error, proto::wire(proto::ErrorCode::kUnknownTopicOrPartition));
  EXPECT_EQ(errors[0].count, uint64_t{kAsked - 1});
}

TEST_F(LargeRequestsTest, DeleteRecordsSortsInStepsAndUsesTheLastOffsetOfAPartition) {
  constexpr int32_t kAsked = 300;
  start(1);
  std::vector<proto::DeleteRecordsRequest::DeleteRecordsPartition> partitions{{.partition_index = 0, .offset = 5}};
  for (int32_t index = kAsked - 1; index >= 0; --index) partitions.push_back({.partition_index = index, .offset = 0});
  proto::DeleteRecordsRequest::DeleteRecordsTopic topic{.name = "t", .partitions = partitions};
  proto::DeleteRecordsRequest request;
  request.topics = {&topic, 1};
  const auto response = broker_.call<proto::DeleteRecordsResponse>(request, 2);
  ASSERT_EQ(response.topics.size(), 1U);
  const auto rows = response.topics[0].partitions;
  ASSERT_EQ(rows.size(), size_t{kAsked});
  EXPECT_TRUE(
      std::ranges::is_sorted(rows, {}, &proto::DeleteRecordsResponse::DeleteRecordsPartitionResult::partition_index));
  EXPECT_EQ(rows[0].error_code, 0);
}

}  // namespace
}  // namespace pelton::broker::large_requests_test
