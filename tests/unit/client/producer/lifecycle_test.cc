#include <gtest/gtest.h>
#include <poll.h>

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "pelton/serializer.h"
#include "tests/unit/client/producer/log_broker.h"

namespace pelton::client::test::lifecycle_test {
namespace {

using namespace std::chrono_literals;
using Strings = std::vector<std::string>;

TEST(Send, ReportsBadRecordsOnTheCallingThread) {
  LogBroker broker;
  Producer producer = broker.producer({{"max.request.size", "1000"}});
  std::string large(1000, 'x');
  for (const auto& [record, code] : std::vector<std::pair<ProducerRecord, ErrorCode>>{
           {{.topic = "t", .value = large}, ErrorCode::kRecordTooLarge},
           {{.topic = "a b"}, ErrorCode::kInvalidTopic},
           {{.topic = "t", .partition = -1}, ErrorCode::kInvalidArgument},
           {{.topic = "t", .timestamp = -1}, ErrorCode::kInvalidArgument}}) {
    Outcomes outcomes;
    EXPECT_EQ(producer.send(record, outcomes.callback("")).code(), code);
    EXPECT_EQ(outcomes.codes, std::vector{code});
  }
}

TEST(Send, WaitsForMetadataAtMostMaxBlockMs) {
  LogBroker broker;
  Producer producer = broker.producer({{"max.block.ms", "50"}});
  EXPECT_EQ(producer.send({.topic = "absent"}, {}).code(), ErrorCode::kTimedOut);
  EXPECT_EQ(producer.send({.topic = "t", .partition = 1}, {}).code(), ErrorCode::kTimedOut);
}

TEST(Send, QueuedRecordsOutlastAnUnknownServerErrorInTheMetadata) {
  LogBroker broker;
  Producer producer = broker.producer({{"retry.backoff.max.ms", "5"}});
  ASSERT_TRUE(producer.send({.topic = "t"}).get());
  FakeMetadata failing = broker.metadata;
  failing.topics["t"].error_code = -1;
  broker.fake.set_metadata(failing);
  // The first refresh fails, and the second one succeeds.
  broker.fake.on(proto::ApiKey::kMetadata, [&](FakeExchange& exchange) {
    broker.fake.respond_with_metadata(exchange);
    broker.fake.set_metadata(broker.metadata);
  });
  broker.inject(std::deque<Fault>(20, {Fault::kReject, proto::ErrorCode::kNotLeaderOrFollower}));
  EXPECT_EQ(producer.send({.topic = "t"}).get().error().message(), "");
}

TEST(Send, AForbiddenTopicFailsAtOnceAndRecoversWhenItIsAllowed) {
  LogBroker broker(2);
  broker.metadata.topics["t"].error_code = 29;
  broker.fake.set_metadata(broker.metadata);
  Producer producer = broker.producer();
  EXPECT_EQ(producer.send({.topic = "t"}, {}).code(), ErrorCode::kTopicAuthorizationFailed);
  broker.metadata.topics["t"].error_code = 0;
  broker.fake.set_metadata(broker.metadata);
  while (producer.partitions_for("t").error().code() == ErrorCode::kTopicAuthorizationFailed) continue;
  EXPECT_EQ(producer.partitions_for("t")->size(), 2U);
  Expected<RecordMetadata> stored = producer.send({.topic = "t", .partition = 1, .timestamp = 42}).get();
  EXPECT_FALSE(producer.close());
  ASSERT_TRUE(stored);
  EXPECT_EQ(stored->topic, "t") << "the result outlives its future";
  EXPECT_EQ(stored->partition, 1);
  EXPECT_EQ(stored->timestamp, 42);
}

TEST(Send, ATopicThatBecomesForbiddenDoesNotStopAnother) {
  LogBroker broker;
  broker.metadata.topics["u"].partitions = {{0, -1, 0}};
  broker.fake.set_metadata(broker.metadata);
  Producer producer = broker.producer();
  DeliveryFuture without_leader = producer.send({.topic = "u", .partition = 0});
  EXPECT_TRUE(producer.send({.topic = "t"}).get());
  broker.metadata.topics["u"].error_code = 29;
  broker.fake.set_metadata(broker.metadata);
  EXPECT_EQ(without_leader.get().error().code(), ErrorCode::kTopicAuthorizationFailed);
  EXPECT_TRUE(producer.send({.topic = "t"}).get());
}

TEST(Send, WaitingForMemoryEndsTheLingering) {
  LogBroker broker(3);
  Producer producer = broker.producer({{"linger.ms", "600000"}, {"buffer.memory", "32768"}});
  for (int32_t i = 0; i < 30; ++i) EXPECT_FALSE(producer.send({.topic = "t", .partition = i % 3}, {}));
}

TEST(Send, KeepsTheOrderOfEachOfManyThreads) {
  LogBroker broker(4);
  Producer producer = broker.producer({{"batch.size", "512"}, {"buffer.memory", "4096"}, {"linger.ms", "1"}});
  std::atomic<int> delivered = 0;
  std::vector<std::jthread> threads;
  threads.reserve(4);
  for (int thread = 0; thread < 4; ++thread) {
    threads.emplace_back([&, thread] {
      for (const std::string& value : numbered(2000, 8, thread * 10000)) {
        ProducerRecord record{.topic = "t", .value = value};
        if (thread % 2 == 0) record.key = value;
        producer.send(record, [&](const RecordMetadata&, const Error& error) { delivered += error ? 0 : 1; });
      }
      EXPECT_FALSE(producer.flush());
      EXPECT_GE(producer.metrics()["record-send-total"], 2000);
    });
  }
  threads.clear();
  EXPECT_EQ(delivered, 8000);
  size_t stored = 0;
  for (int32_t partition = 0; partition < 4; ++partition) {
    std::vector<int> last(4, -1);
    for (const std::string& value : broker.log(partition).values) {
      int number = std::stoi(value);
      EXPECT_LT(std::exchange(last[static_cast<size_t>(number / 10000)], number), number);
      ++stored;
    }
  }
  EXPECT_EQ(stored, 8000U);
}

struct ThrowingInterceptor : ProducerInterceptor {
  void on_send(ProducerRecord& record) override {
    record.headers.push_back({"seen", "yes"});
    throw std::runtime_error("on_send");
  }
  void on_acknowledgement(const RecordMetadata&, const Error&) override {
    ++acknowledgements;
    throw std::runtime_error("on_acknowledgement");
  }
  int acknowledgements = 0;
};

TEST(Callbacks, AnExceptionAffectsNoOtherRecord) {
  LogBroker broker(2);
  auto interceptor = std::make_shared<ThrowingInterceptor>();
  auto partitioner = [](const ProducerRecord& record, const std::vector<PartitionInfo>&) {
    return std::stoi(std::string(*record.value));
  };
  Producer producer =
      broker.producer({}, {.sender_thread = false, .partitioner = partitioner, .interceptors = {interceptor}});
  producer.send({.topic = "t", .value = "1"}, [](const RecordMetadata&, const Error&) { throw std::logic_error(""); });
  Outcomes outcomes;
  outcomes.send(producer, {"throws", "2", "1"});
  poll_until_flushed(producer);
  EXPECT_EQ(outcomes.codes, (std::vector{ErrorCode::kInvalidArgument, ErrorCode::kInvalidArgument, ErrorCode::kNone}));
  EXPECT_EQ(interceptor->acknowledgements, 4);
  EXPECT_EQ(broker.log(1).keys_and_headers, Strings(2, "null|seen=yes"));
}

TEST(Callbacks, NullCallablesAreEmpty) {
  using Signature = void(const RecordMetadata&, const Error&);
  EXPECT_FALSE(DeliveryCallback(static_cast<Signature*>(nullptr)));
  EXPECT_FALSE(DeliveryCallback(std::function<Signature>()));
  EXPECT_TRUE(DeliveryCallback(+[](const RecordMetadata&, const Error&) {}));
}

TEST(Callbacks, NothingWaitsInsideThem) {
  LogBroker broker;
  Producer producer = broker.producer();
  std::promise<DeliveryFuture> inner;
  producer.send({.topic = "t"}, [&](const RecordMetadata&, const Error&) {
    DeliveryFuture future = producer.send({.topic = "absent"});
    EXPECT_EQ(future.get().error().code(), ErrorCode::kWouldBlock);
    EXPECT_EQ(producer.flush().code(), ErrorCode::kWouldBlock);
    EXPECT_EQ(producer.partitions_for("absent").error().code(), ErrorCode::kWouldBlock);
    EXPECT_EQ(producer.close(0ms).code(), ErrorCode::kWouldBlock);
    inner.set_value(future);
  });
  EXPECT_EQ(inner.get_future().get().get().error().code(), ErrorCode::kClosed);
  EXPECT_NE(producer.close().code(), ErrorCode::kWouldBlock);
}

TEST(Callbacks, MayDestroyTheProducer) {
  for (bool threaded : {true, false}) {
    LogBroker broker;
    std::optional<Producer> producer = broker.producer({{"batch.size", "0"}}, {.sender_thread = threaded});
    std::promise<void> queued;
    producer->send({.topic = "t"}, [&](const RecordMetadata&, const Error&) {
      queued.get_future().wait();
      producer.reset();
    });
    DeliveryFuture second = producer->send({.topic = "t"});
    queued.set_value();
    while (!threaded && producer) producer->poll(1s);
    EXPECT_TRUE(second.get());
  }
  LogBroker broker;
  std::optional<Producer> producer = broker.producer();
  auto destroy = [&](const RecordMetadata&, const Error&) { producer.reset(); };
  EXPECT_EQ(producer->send({.topic = ""}, destroy).code(), ErrorCode::kInvalidTopic);
}

TEST(Close, DeliversLingeringRecordsAndRefusesNewOnes) {
  for (bool threaded : {true, false}) {
    LogBroker broker;
    Producer producer = broker.producer({{"linger.ms", "600000"}}, {.sender_thread = threaded});
    Outcomes outcomes;
    outcomes.send(producer, numbered(3));
    EXPECT_FALSE(producer.close());
    EXPECT_EQ(outcomes.offsets, (std::vector<int64_t>{0, 1, 2}));
    EXPECT_EQ(producer.send({.topic = "t"}, {}).code(), ErrorCode::kClosed);
    EXPECT_FALSE(producer.flush());
    EXPECT_FALSE(producer.close());
  }
}

TEST(Close, FailsWhatIsLeftAfterTheTimeoutAndReleasesBlockedThreads) {
  LogBroker broker;
  broker.inject(std::deque<Fault>(100, {Fault::kIgnore}));
  Producer producer = broker.producer({{"batch.size", "0"}});
  Outcomes outcomes;
  outcomes.send(producer, numbered(8));
  std::jthread blocked([&] { EXPECT_EQ(producer.send({.topic = "absent"}, {}).code(), ErrorCode::kClosed); });
  EXPECT_EQ(producer.flush(10ms).code(), ErrorCode::kTimedOut);
  EXPECT_EQ(producer.close(10ms).code(), ErrorCode::kTimedOut);
  EXPECT_EQ(outcomes.values, numbered(8));
  EXPECT_EQ(outcomes.codes, std::vector(8, ErrorCode::kClosed));
  EXPECT_FALSE(outcomes.possibly_written.back());
}

TEST(WithoutAThread, TheDescriptorAloneDrivesDelivery) {
  LogBroker broker;
  Producer producer = broker.producer({{"linger.ms", "20"}}, {.sender_thread = false});
  Outcomes outcomes;
  outcomes.send(producer, numbered(3));
  while (outcomes.values.size() < 3) {
    pollfd watched{producer.descriptor(), POLLIN, 0};
    ASSERT_EQ(::poll(&watched, 1, 60'000), 1);
    producer.poll();
  }
  EXPECT_EQ(broker.log().values, numbered(3));
}

TEST(WithoutAThread, ParkedRecordsMayFillTheBufferAndAreStillDelivered) {
  LogBroker broker(8);
  Producer producer = broker.producer({{"buffer.memory", "16384"}, {"linger.ms", "600000"}}, {.sender_thread = false});
  int accepted = 0;
  int delivered = 0;
  auto count = [&](const RecordMetadata&, const Error& error) { delivered += error ? 0 : 1; };
  Error error;
  while (!(error = producer.send({.topic = "t", .partition = accepted % 8}, count))) ++accepted;
  EXPECT_EQ(error.code(), ErrorCode::kBufferExhausted);
  EXPECT_GT(accepted, 16);
  poll_until_flushed(producer);
  EXPECT_EQ(delivered, accepted);
  EXPECT_EQ(producer.metrics()["buffer-available-bytes"], 16384);
}

TEST(WithoutAThread, AParkedRecordExpiresAfterMaxBlockMs) {
  LogBroker broker;
  Producer producer = broker.producer({{"max.block.ms", "20"}}, {.sender_thread = false});
  DeliveryFuture future = producer.send({.topic = "absent"});
  EXPECT_EQ(future.get().error().code(), ErrorCode::kWouldBlock);
  poll_until(producer, [&] { return future.ready(); });
  EXPECT_EQ(future.get().error().code(), ErrorCode::kTimedOut);
}

TEST(WithoutAThread, AMissingPartitionDoesNotHoldUpItsTopic) {
  LogBroker broker;
  Producer producer = broker.producer({}, {.sender_thread = false});
  Outcomes outcomes;
  producer.send({.topic = "t", .partition = 9}, outcomes.callback(""));
  outcomes.send(producer, {"a"});
  poll_until_flushed(producer);
  EXPECT_EQ(outcomes.codes, (std::vector{ErrorCode::kUnknownTopicOrPartition, ErrorCode::kNone}));
}

TEST(TypedProducer, SerializesOnTheCallingThreadAndReportsFailures) {
  LogBroker broker;
  auto text = [caller = std::this_thread::get_id()](std::string_view, const int& value, std::string& out) -> Error {
    EXPECT_EQ(std::this_thread::get_id(), caller);
    if (value == 0) throw std::runtime_error("zero");
    if (value < 0) return {ErrorCode::kInvalidArgument, "negative"};
    out = std::to_string(value);
    return {};
  };
  auto typed = *TypedProducer<std::string, int>::create({{"bootstrap.servers", broker.fake.address()}},
                                                        StringSerializer(), text);
  EXPECT_TRUE(typed.send({.topic = "t", .key = "k", .value = 12}).get());
  EXPECT_TRUE(typed.send({.topic = "t"}).get());
  EXPECT_EQ(typed.send({.topic = "t", .value = 0}).get().error().code(), ErrorCode::kSerialization);
  Outcomes outcomes;
  EXPECT_EQ(typed.send({.topic = "t", .value = -1}, outcomes.callback("")).code(), ErrorCode::kSerialization);
  EXPECT_EQ(outcomes.last_message, "The value could not be serialized: negative");
  EXPECT_EQ(broker.log().values, (Strings{"12", "null"}));
  EXPECT_EQ(broker.log().keys_and_headers, (Strings{"k", "null"}));
}

}  // namespace
}  // namespace pelton::client::test::lifecycle_test
