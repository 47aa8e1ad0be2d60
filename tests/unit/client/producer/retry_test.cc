#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/client/producer/log_broker.h"

namespace pelton::client::test::retry_test {
namespace {

using Code = proto::ErrorCode;
using Strings = std::vector<std::string>;

// The producer has no thread, so all records of a test are queued before the first is sent. One record has already
// been acknowledged, so several batches can be in flight.
struct Pipeline {
  explicit Pipeline(Properties properties = {{"batch.size", "0"}})
      : producer(broker.producer(std::move(properties), {.sender_thread = false})) {
    producer.send({.topic = "t", .value = "first"}, {});
    poll_until_flushed(producer);
  }
  void deliver(const Strings& values) {
    outcomes.send(producer, values);
    poll_until_flushed(producer);
  }
  Strings stored() {
    Strings values = broker.log().values;
    values.erase(values.begin());
    return values;
  }
  void expect_exactly_once(const Strings& values) {
    EXPECT_EQ(stored(), values);
    EXPECT_EQ(outcomes.values, values);
    std::vector<int64_t> offsets(values.size());
    std::iota(offsets.begin(), offsets.end(), 1);
    EXPECT_EQ(outcomes.offsets, offsets);
  }

  LogBroker broker;
  Outcomes outcomes;
  Producer producer;
};

TEST(Retry, BatchesThatAreSentWithoutACopyCanBeSentAgain) {
  Pipeline p;
  p.broker.inject({{}, {Fault::kStoreAndDisconnect}, {}, {Fault::kReject, Code::kNotEnoughReplicas}});
  p.deliver(numbered(12, 900'000));
  p.expect_exactly_once(numbered(12, 900'000));
}

TEST(Retry, ARequestMixesCopiedAndSharedBatches) {
  constexpr int32_t kPartitions = 40;
  LogBroker broker(kPartitions);
  Producer producer = broker.producer({{"linger.ms", "60000"}}, {.sender_thread = false});
  broker.inject({{Fault::kStoreAndDisconnect}});
  auto values = [](int32_t partition) { return numbered(1, partition % 3 == 1 ? 10 : 15'000, partition); };
  for (int32_t i = 0; i < kPartitions; ++i) producer.send({.topic = "t", .value = values(i)[0], .partition = i}, {});
  poll_until_flushed(producer);
  EXPECT_EQ(std::ssize(broker.requests().front()), kPartitions);
  for (int32_t i = 0; i < kPartitions; ++i) EXPECT_EQ(broker.log(i).values, values(i));
}

TEST(Retry, RetriableFaultsCauseNoLossDuplicateOrReordering) {
  for (Fault fault :
       {Fault{Fault::kReject, Code::kNotEnoughReplicas}, Fault{Fault::kReject, Code::kNotLeaderOrFollower},
        Fault{Fault::kStoreAndDisconnect}, Fault{Fault::kOmitPartition}}) {
    Pipeline p;
    p.broker.inject({{}, fault, {}, {}, {}, {}, fault, fault});
    p.deliver(numbered(20));
    p.expect_exactly_once(numbered(20));
    EXPECT_EQ(p.broker.log().batches.back().epoch, 0);
    EXPECT_GE(p.producer.metrics()["record-retry-total"], 2);
  }
}

TEST(Retry, ABatchThatFailsForGoodMovesItsSuccessorsToANewEpoch) {
  Pipeline p;
  p.broker.inject({{Fault::kReject, Code::kInvalidRecord}});
  p.deliver(numbered(10));
  EXPECT_EQ(p.outcomes.values, numbered(10));
  EXPECT_EQ(p.outcomes.codes[0], ErrorCode::kInvalidRecord);
  EXPECT_FALSE(p.outcomes.possibly_written[0]);
  EXPECT_EQ(p.stored(), numbered(9, 8, 1));
  EXPECT_EQ(p.broker.log().batches[1].epoch, 1);
  EXPECT_EQ(p.broker.log().batches[1].sequence, 0);
  EXPECT_EQ(p.producer.metrics()["record-error-total"], 1);
}

// The first attempts of both batches may still be appended, so a new epoch could write the second batch twice.
TEST(Retry, ABatchIsNotNumberedAgainWhileItMayArriveBehindItsPredecessor) {
  Pipeline p({{"batch.size", "0"}, {"retries", "1"}});
  p.broker.inject(std::deque<Fault>(3, {Fault::kReject, Code::kRequestTimedOut}));
  p.deliver({"a", "b"});
  EXPECT_EQ(p.outcomes.codes, (std::vector{ErrorCode::kRequestTimedOut, ErrorCode::kOutOfOrderSequenceNumber}));
  EXPECT_EQ(p.outcomes.possibly_written, std::vector(2, true));
  p.deliver({"later"});
  EXPECT_EQ(p.stored(), Strings{"later"});
}

TEST(Retry, AnInvalidRecordIsNotBlamedOnTheOthersInItsBatch) {
  Pipeline p(Properties{});
  p.broker.inject({{Fault::kReject, Code::kInvalidTimestamp}});
  p.deliver(numbered(3));
  EXPECT_NE(p.outcomes.last_message.find("a whole batch of 3 records"), std::string::npos) << p.outcomes.last_message;
}

TEST(Retry, AnUnknownProducerIdRestartsTheSequence) {
  Pipeline p;
  p.broker.inject({{Fault::kReject, Code::kUnknownProducerId}});
  p.deliver(numbered(10));
  p.expect_exactly_once(numbered(10));
  EXPECT_EQ(p.broker.log().batches[1].epoch, 1);
}

TEST(Retry, AnExhaustedEpochLeadsToANewProducerId) {
  LogBroker broker;
  broker.fake.on(proto::ApiKey::kInitProducerId, [id = 0](FakeExchange& exchange) mutable {
    exchange.respond(proto::InitProducerIdResponse{.error_code = static_cast<int16_t>(id == 0 ? 14 : 0),
                                                   .producer_id = proto::ProducerId(id),
                                                   .producer_epoch = INT16_MAX});
    ++id;
  });
  Producer producer = broker.producer();
  broker.inject({{Fault::kReject, Code::kInvalidRecord}});
  EXPECT_FALSE(producer.send({.topic = "t"}).get());
  EXPECT_TRUE(producer.send({.topic = "t"}).get());
  EXPECT_EQ(broker.log().batches.at(0).producer_id, 2);
}

TEST(Retry, ARefusedProducerIdFailsTheRecords) {
  LogBroker broker;
  broker.fake.on(proto::ApiKey::kInitProducerId, [](FakeExchange& exchange) {
    exchange.respond(proto::InitProducerIdResponse{.error_code = proto::wire(Code::kClusterAuthorizationFailed)});
  });
  Producer producer = broker.producer();
  EXPECT_EQ(to_string(producer.send({.topic = "t"}).get().error().code()), "CLUSTER_AUTHORIZATION_FAILED");
}

TEST(Retry, ADuplicateSequenceIsASuccessWithoutAnOffset) {
  Pipeline p;
  p.broker.inject({{Fault::kReject, Code::kDuplicateSequenceNumber}});
  p.deliver({"a"});
  EXPECT_EQ(p.outcomes.codes, std::vector{ErrorCode::kNone});
  EXPECT_EQ(p.outcomes.offsets, std::vector<int64_t>{-1});
}

TEST(Retry, EndsAfterTheConfiguredNumberOfRetries) {
  Pipeline p(Properties{{"retries", "2"}});
  p.broker.inject(std::deque<Fault>(3, {Fault::kReject, Code::kNotEnoughReplicas}));
  p.deliver({"a"});
  EXPECT_EQ(p.outcomes.codes, std::vector{ErrorCode::kNotEnoughReplicas});
  EXPECT_EQ(p.broker.requests().size(), 4U);
}

TEST(Retry, TheDeliveryTimeoutEndsRetriesAndTheNextBatchHasANewEpoch) {
  Pipeline p(
      {{"linger.ms", "0"}, {"request.timeout.ms", "1000"}, {"delivery.timeout.ms", "1500"}, {"batch.size", "0"}});
  p.broker.inject(std::deque<Fault>(1000, {Fault::kIgnore}));
  p.deliver(numbered(8));
  EXPECT_EQ(p.outcomes.values, numbered(8));
  EXPECT_EQ(p.outcomes.codes, std::vector(8, ErrorCode::kTimedOut));
  EXPECT_NE(p.outcomes.last_message.find("delivery.timeout.ms"), std::string::npos);
  p.broker.inject({});
  p.broker.fake.drop_connections();
  p.deliver({"later"});
  EXPECT_EQ(p.stored(), Strings{"later"});
  EXPECT_EQ(p.broker.log().batches.back().epoch, 1);
}

TEST(Retry, ALeaderHintSkipsTheBackoff) {
  LogBroker old_leader;
  LogBroker new_leader(1, 1);
  old_leader.metadata.brokers.push_back(new_leader.fake.entry());
  old_leader.fake.set_metadata(old_leader.metadata);
  new_leader.fake.set_metadata(old_leader.metadata);
  old_leader.inject({{Fault::kReject, Code::kNotLeaderOrFollower, 1}});
  Producer producer = old_leader.producer({{"retry.backoff.ms", "600000"}, {"retry.backoff.max.ms", "600000"}});
  EXPECT_TRUE(producer.send({.topic = "t", .value = "a"}).get());
  EXPECT_EQ(new_leader.log().values, Strings{"a"});
}

TEST(Retry, ARecreatedTopicReceivesTheOutstandingRecordsInOrder) {
  Pipeline p;
  p.broker.erase_logs();
  p.broker.metadata.topics["t"].id = Uuid{{2}};
  p.broker.fake.set_metadata(p.broker.metadata);
  p.broker.inject(std::deque<Fault>(5, {Fault::kReject, Code::kUnknownTopicId}));
  p.deliver(numbered(10));
  EXPECT_EQ(p.broker.log().values, numbered(10));
}

TEST(Split, EveryCodecSurvivesSplittingWithKeysAndHeaders) {
  for (const char* codec : {"none", "gzip", "snappy", "lz4", "zstd"}) {
    SCOPED_TRACE(codec);
    Pipeline p({{"compression.type", codec}, {"batch.size", "4096"}});
    p.broker.limit_batches(200);
    for (const std::string& value : numbered(300, 20)) {
      p.producer.send({.topic = "t", .key = "k", .value = value, .headers = {{"a", "b"}, {"c", std::nullopt}}},
                      p.outcomes.callback(value));
    }
    poll_until_flushed(p.producer);
    p.expect_exactly_once(numbered(300, 20));
    EXPECT_EQ(p.broker.log().keys_and_headers.back(), "k|a=b|c=null");
    EXPECT_EQ(to_string(p.broker.log().batches.back().codec), codec);
    Metrics metrics = p.producer.metrics();
    EXPECT_GT(metrics["batch-split-total"], 0);
    EXPECT_EQ(metrics["buffer-available-bytes"], metrics["buffer-total-bytes"]);
  }
}

TEST(Split, OnlyTheRecordThatIsTooLargeFails) {
  Pipeline p(Properties{});
  p.broker.limit_batches(500);
  p.deliver({"a", "b", std::string(600, 'x'), "c", "d"});
  EXPECT_EQ(p.stored(), (Strings{"a", "b", "c", "d"}));
  EXPECT_EQ(p.outcomes.codes.at(2), ErrorCode::kMessageTooLarge);
  EXPECT_EQ(p.outcomes.offsets, (std::vector<int64_t>{1, 2, -1, 3, 4}));
}

TEST(Split, ABatchThatMayHaveBeenWrittenIsNotWrittenAgainInParts) {
  Pipeline p(Properties{});
  p.broker.inject({{Fault::kStoreAndDisconnect}, {Fault::kReject, Code::kMessageTooLarge}});
  p.deliver(numbered(4));
  EXPECT_EQ(p.stored(), numbered(4));
  EXPECT_EQ(p.outcomes.codes, std::vector(4, ErrorCode::kOutOfOrderSequenceNumber));
  EXPECT_EQ(p.outcomes.possibly_written, std::vector(4, true));
}

TEST(Retry, AnotherClusterGetsANewProducerId) {
  Pipeline p;
  p.broker.erase_logs();
  p.broker.metadata.cluster_id = "other";
  p.broker.metadata.topics["t"].id = Uuid{{2}};
  p.broker.fake.set_metadata(p.broker.metadata);
  p.broker.inject({{Fault::kReject, Code::kUnknownTopicId}});
  p.deliver({"a"});
  poll_until(p.producer, [&] {
    p.deliver({"a"});
    return p.broker.log().batches.back().producer_id == 8;
  });
  EXPECT_EQ(p.broker.log().values, p.outcomes.values);
}

TEST(Compression, BatchesGrowAsTheRatioEstimateImproves) {
  Pipeline p({{"compression.type", "lz4"}, {"batch.size", "1024"}});
  // The estimate improves by only 0.005 with each batch, so it takes 160 batches to reach 0.2.
  for (int round = 0; round < 4; ++round) p.deliver(numbered(800, 100, round * 800));
  p.expect_exactly_once(numbered(3200, 100));
  EXPECT_EQ(p.broker.log().batches[1].count, 8);
  EXPECT_GT(std::ranges::max(p.broker.log().batches, {}, &StoredBatch::count).count, 32);
  EXPECT_LE(p.producer.metrics()["batch-size-max"], 1024);
}

TEST(Drain, RotatesItsStartAndRespectsTheRequestSize) {
  LogBroker broker(3);
  Producer producer =
      broker.producer({{"batch.size", "0"}, {"max.request.size", "2500"}, {"acks", "1"}}, {.sender_thread = false});
  std::string value(1000, 'v');
  for (int32_t i = 0; i < 6; ++i) producer.send({.topic = "t", .value = value, .partition = i / 2}, {});
  poll_until_flushed(producer);
  EXPECT_EQ(broker.requests(), (std::vector<std::vector<int32_t>>{{0, 1}, {0, 2}, {1, 2}}));
}

TEST(Acks, ZeroCompletesWithoutAResponseOrAProducerId) {
  Pipeline p(Properties{{"acks", "0"}});
  p.deliver({"a"});
  EXPECT_EQ(p.outcomes.codes, std::vector{ErrorCode::kNone});
  EXPECT_EQ(p.outcomes.offsets, std::vector<int64_t>{-1});
  poll_until(p.producer, [&] { return p.broker.log().values.size() == 2; });
  EXPECT_EQ(p.broker.fake.requests(proto::ApiKey::kInitProducerId), 0);
}

}  // namespace
}  // namespace pelton::client::test::retry_test
