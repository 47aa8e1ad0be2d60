#include "client/net/connection.h"

#include <gmock/gmock.h>

#include <atomic>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/net/buffers.h"
#include "proto/messages/fetch.h"
#include "tests/unit/client/fake_broker.h"
#include "tests/unit/client/net/loop_fixture.h"

namespace pelton::client::detail::connection_test {
namespace {

using proto::ApiKey;
using test::FakeBroker;
using test::FakeExchange;
using testing::ElementsAre;
using testing::HasSubstr;

class ConnectionTest : public test::LoopFixture, public ConnectionListener {
 protected:
  void TearDown() override {
    connection_.close();
    EXPECT_TRUE(run_until([&] { return connection_.idle(); }));
    EXPECT_EQ(counters_.requests_in_flight, 0U);
    EXPECT_EQ(counters_.connections_created, counters_.connections_closed);
  }
  void on_can_send(Connection& connection) override {
    EXPECT_TRUE(connection.can_send());
    ++notifications_;
  }
  void on_disconnected(Connection& /*connection*/, const Error& error) override { ends_.push_back(error); }

  bool connect() {
    int before = notifications_;
    connection_.connect();
    return run_until([&] { return notifications_ > before; });
  }
  Error await_end() {
    if (!run_until([&] { return !ends_.empty(); })) return {ErrorCode::kSystem, "The connection did not end"};
    return std::exchange(ends_, {}).front();
  }
  void send(const RequestOptions& options = {}) {
    auto record = [this](Response& response) {
      bool has_body = response.error() || !response.body().empty();
      outcomes_.push_back(has_body ? response.decode<proto::MetadataResponse>().error().code() : ErrorCode::kNone);
    };
    connection_.send(proto::MetadataRequest{}, 12, record, options);
  }
  bool await_outcomes(size_t count) {
    return run_until([&] { return outcomes_.size() >= count; });
  }

  FakeBroker broker_;
  NetworkCounters counters_;
  Connection connection_{loop(), config_, {"127.0.0.1", broker_.port()}, *this, &counters_};
  int notifications_ = 0;
  std::vector<Error> ends_;
  std::vector<ErrorCode> outcomes_;
};

TEST_F(ConnectionTest, NegotiatesWithAnOlderBroker) {
  for (bool lists_its_versions : {true, false}) {
    auto seen = std::make_shared<std::atomic<int>>();
    broker_.on(ApiKey::kApiVersions, [=](FakeExchange& exchange) {
      std::vector<proto::ApiVersionsResponse::ApiVersion> apis = {{18, 0, 2}, {3, 2, 7}, {-5, 0, 1}, {30'000, 0, 1}};
      proto::ApiVersionsResponse response;
      *seen = exchange.version();
      if (exchange.version() <= 2 || lists_its_versions) response.api_keys = apis;
      if (exchange.version() <= 2) return exchange.respond(response);
      response.error_code = 35;
      exchange.write(exchange.frame(FakeExchange::encode(response, 0)));
    });
    ASSERT_TRUE(connect());
    EXPECT_EQ(*seen, lists_its_versions ? 2 : 0);
    EXPECT_EQ(*connection_.version<proto::MetadataRequest>(), 7);
    EXPECT_EQ(*connection_.version<proto::MetadataRequest>(5), 5);
    EXPECT_THAT(connection_.version<proto::MetadataRequest>(1).error().message(), HasSubstr("2 to 7 of Metadata"));
    EXPECT_EQ(connection_.version<proto::FetchRequest>().error().code(), ErrorCode::kUnsupportedVersion);
    connection_.close();
  }
}

TEST_F(ConnectionTest, GivesUpIfEveryVersionIsRejected) {
  broker_.on(ApiKey::kApiVersions, [](FakeExchange& exchange) {
    exchange.write(exchange.frame(FakeExchange::encode(proto::ApiVersionsResponse{.error_code = 35}, 0)));
  });
  connection_.connect();
  EXPECT_EQ(await_end().code(), ErrorCode::kUnsupportedVersion);
  EXPECT_EQ(broker_.requests(ApiKey::kApiVersions), 2);
}

TEST_F(ConnectionTest, LimitsTheRequestsInFlight) {
  config_.max_in_flight = 20;
  ASSERT_TRUE(connect());
  for (size_t round = 1; round <= 3; ++round) {
    int sent = 0;
    for (; connection_.can_send(); ++sent) send();
    EXPECT_EQ(sent, 20);
    int before = notifications_;
    ASSERT_TRUE(await_outcomes(round * 20));
    EXPECT_GT(notifications_, before);
  }
  EXPECT_THAT(outcomes_, testing::Each(ErrorCode::kNone));
}

TEST_F(ConnectionTest, CompletesARequestWithoutAResponseWhenItIsWritten) {
  broker_.on(ApiKey::kMetadata, [](FakeExchange&) {});
  ASSERT_TRUE(connect());
  send();
  send({.expects_response = false});
  EXPECT_TRUE(outcomes_.empty());
  ASSERT_TRUE(await_outcomes(1));
  EXPECT_EQ(connection_.in_flight(), 1U);
  connection_.close();
  EXPECT_THAT(outcomes_, ElementsAre(ErrorCode::kNone, ErrorCode::kClosed));
}

TEST_F(ConnectionTest, AWrittenRequestWithoutAResponseSucceedsEvenIfTheConnectionEndsNext) {
  struct Dropper {
    void drop() { connection.disconnect({ErrorCode::kNetwork, "dropped"}); }
    Connection& connection;
  } dropper{connection_};
  TurnEnd after_write = TurnEnd::bind<&Dropper::drop>(&dropper, kPhaseSpare);
  ASSERT_TRUE(connect());
  send({.expects_response = false});
  loop().at_turn_end(after_write);
  EXPECT_EQ(await_end().message(), "dropped");
  EXPECT_THAT(outcomes_, ElementsAre(ErrorCode::kNone));
}

TEST_F(ConnectionTest, ATimeoutFailsAllRequestsAndTheConnectionCanBeUsedAgain) {
  broker_.on(ApiKey::kMetadata, [](FakeExchange&) {});
  ASSERT_TRUE(connect());
  config_.request_timeout_ms = 5;
  send({.extra_timeout_ms = 3'600'000});
  send();
  EXPECT_THAT(await_end().message(), HasSubstr("did not respond to Metadata"));
  config_.request_timeout_ms = 30'000;
  broker_.on(ApiKey::kMetadata, {});
  ASSERT_TRUE(connect());
  send();
  ASSERT_TRUE(await_outcomes(3));
  EXPECT_THAT(outcomes_, ElementsAre(ErrorCode::kTimedOut, ErrorCode::kTimedOut, ErrorCode::kNone));
}

TEST_F(ConnectionTest, ClosesWhenIdleWithoutAnError) {
  config_.connections_max_idle_ms = 5;
  connection_.connect();
  EXPECT_EQ(await_end().code(), ErrorCode::kNone);
  EXPECT_TRUE(connection_.was_established());
}

TEST_F(ConnectionTest, WaitsForTheReconnectBackoff) {
  config_.reconnect_backoff_ms = config_.reconnect_backoff_max_ms = 3'600'000;
  ASSERT_TRUE(connect());
  broker_.drop_connections();
  EXPECT_EQ(await_end().code(), ErrorCode::kNetwork);
  connection_.connect();
  for (int i = 0; i < 10; ++i) runtime_->poll(std::chrono::milliseconds(1));
  EXPECT_TRUE(connection_.active());
  EXPECT_EQ(counters_.connections_created, 1U);
  connection_.close();
  connection_.skip_backoff();
  EXPECT_TRUE(connect());
}

TEST_F(ConnectionTest, IsMutedForABoundedThrottleTime) {
  broker_.on(ApiKey::kMetadata,
             [](FakeExchange& exchange) { exchange.respond(proto::MetadataResponse{.throttle_time_ms = INT32_MAX}); });
  ASSERT_TRUE(connect());
  send();
  config_.request_timeout_ms = 5;
  int before = notifications_;
  connection_.send(proto::MetadataRequest{}, 12,
                   [&](Response&) {
                     EXPECT_FALSE(connection_.can_send());
                     before = notifications_;
                     outcomes_.push_back(ErrorCode::kNone);
                   },
                   {.extra_timeout_ms = 30'000});
  ASSERT_TRUE(await_outcomes(2));
  EXPECT_TRUE(run_until([&] { return notifications_ > before; }));
}

TEST_F(ConnectionTest, ExplainsAPeerThatIsNotAPlaintextBroker) {
  for (auto [bytes, hint] : {std::pair("\x15\x03\x03\x01\x02", "security.protocol=SSL"),
                             {"HTTP/1.1 400 Bad Request\r\n", "HTTP"},
                             {"SSH-2.0-OpenSSH\r\n", "not the Kafka protocol"}}) {
    broker_.on(ApiKey::kApiVersions, [text = bytes](FakeExchange& exchange) { exchange.write(text); });
    connection_.connect();
    Error error = await_end();
    EXPECT_EQ(error.code(), ErrorCode::kMalformedResponse);
    EXPECT_THAT(error.message(), HasSubstr(hint));
  }
}

TEST_F(ConnectionTest, RejectsInvalidResponses) {
  auto valid = [](FakeExchange& exchange) {
    return exchange.frame(FakeExchange::encode(proto::MetadataResponse{}, 12));
  };
  std::vector<std::pair<FakeBroker::Script, std::string>> cases = {
      {[](FakeExchange& exchange) { exchange.write("\x7f\xff\xff\xff"); }, "pelton.max.response.bytes"},
      {[](FakeExchange& exchange) { exchange.write("\xff\xff\xff\xff"); }, "a response of -1 bytes"},
      {[](FakeExchange& exchange) { exchange.write(exchange.frame("x")); }, "invalid Metadata response"},
      {[=](FakeExchange& exchange) { exchange.write(valid(exchange).replace(4, 1, "x")); }, "correlation id"},
      {[=](FakeExchange& exchange) { exchange.write(valid(exchange) + valid(exchange)); }, "not requested"},
  };
  for (auto& [script, text] : cases) {
    broker_.on(ApiKey::kMetadata, script);
    ASSERT_TRUE(connect());
    outcomes_.clear();
    send();
    Error error = await_end();
    EXPECT_EQ(error.code(), ErrorCode::kMalformedResponse);
    EXPECT_THAT(error.message(), HasSubstr(text));
    EXPECT_EQ(outcomes_.size(), 1U);
  }
}

TEST_F(ConnectionTest, RetainedResponsesOfAnySizeOutliveTheConnection) {
  const std::vector<size_t> sizes = {1, 5'000'000, 10, 65'527, 65'528, 300'000, 7, 7, 1'000'000};
  config_.max_in_flight = 100;
  broker_.on(ApiKey::kMetadata, [sizes, next = size_t{0}](FakeExchange& exchange) mutable {
    exchange.write(exchange.frame(std::string(sizes[next], static_cast<char>('a' + next))));
    ++next;
  });
  ASSERT_TRUE(connect());
  std::vector<std::pair<std::shared_ptr<const void>, Bytes>> bodies;
  for (size_t i = 0; i < sizes.size(); ++i) {
    connection_.send(proto::MetadataRequest{}, 12,
                     [&](Response& response) { bodies.emplace_back(response.retain(), response.body()); });
  }
  ASSERT_TRUE(run_until([&] { return bodies.size() == sizes.size(); }));
  connection_.close();
  ASSERT_TRUE(run_until([&] { return connection_.idle(); }));
  for (size_t i = 0; i < sizes.size(); ++i) {
    EXPECT_TRUE(as_text(bodies[i].second) == std::string(sizes[i], static_cast<char>('a' + i))) << i;
  }
}

TEST_F(ConnectionTest, CannotSendWhileTheSocketIsFull) {
  std::atomic<bool> may_read{false};
  broker_.on(ApiKey::kMetadata, [&](FakeExchange& exchange) {
    may_read.wait(false);
    exchange.respond(proto::MetadataResponse{});
  });
  ASSERT_TRUE(connect());
  send();
  std::string name(30'000, 'n');
  std::vector<proto::MetadataRequest::MetadataRequestTopic> topics(500, {{}, name});
  connection_.send(proto::MetadataRequest{.topics = topics}, 12, {});
  runtime_->poll({});
  EXPECT_FALSE(connection_.can_send());
  may_read = true;
  may_read.notify_all();
  EXPECT_TRUE(run_until([&] { return connection_.in_flight() == 0 && connection_.can_send(); }));
  EXPECT_TRUE(ends_.empty());
  broker_.on(ApiKey::kMetadata, {});
}

TEST_F(ConnectionTest, CanBeClosedInEveryPhaseOfItsSetup) {
  for (int iterations = 0; iterations < 8; ++iterations) {
    connection_.connect();
    for (int i = 0; i < iterations; ++i) runtime_->poll(std::chrono::milliseconds(1));
    connection_.close();
    ASSERT_TRUE(run_until([&] { return connection_.idle(); }));
  }
  EXPECT_TRUE(ends_.empty());
}

TEST_F(ConnectionTest, AuthenticatesBetweenNegotiationAndReadiness) {
  struct OneExchange : Authenticator {
    void authenticate(Connection& connection) override {
      EXPECT_FALSE(connection.can_send());
      connection.send(proto::MetadataRequest{}, *connection.version<proto::MetadataRequest>(),
                      [this, &connection](Response&) { connection.finish_authentication(verdict); });
    }
    Error verdict{ErrorCode::kAuthentication, "Wrong password"};
  } authenticator;
  connection_.set_authenticator(&authenticator);
  connection_.connect();
  EXPECT_EQ(await_end().message(), "Wrong password");
  EXPECT_EQ(notifications_, 0);
  authenticator.verdict = {};
  EXPECT_TRUE(connect());
  EXPECT_EQ(broker_.requests(ApiKey::kMetadata), 2);
}

TEST(ReceiveBufferTest, FreesALargeBufferAfterManySmallFrames) {
  constexpr size_t kFrameBytes = 8 << 20;
  ReceiveBuffer buffer;
  while (buffer.unread().size() < kFrameBytes) buffer.commit(buffer.prepare(kFrameBytes).size());
  const std::weak_ptr<const void> large = buffer.retain();
  buffer.consume(kFrameBytes);
  for (int frame = 0; frame < 100; ++frame) {
    EXPECT_TRUE(frame > 20 || !large.expired());
    (void)buffer.prepare(0);
  }
  EXPECT_TRUE(large.expired());
}

TEST(ReceiveBufferTest, GrowsWithTheBytesThatArriveAndStopsAtTheEndOfTheFrame) {
  constexpr size_t kFrameBytes = 3'000'000;
  ReceiveBuffer buffer;
  for (size_t received = 0; received < kFrameBytes;) {
    size_t room = buffer.prepare(kFrameBytes).size();
    ASSERT_GT(room, 0U);
    ASSERT_LE(received + room, std::min(kFrameBytes, std::max(ReceiveBuffer::kWindowBytes, 4 * received)));
    buffer.commit(room);
    received += room;
  }
}

TEST(ReceiveBufferTest, ReusesMemoryOnlyAfterItIsReleased) {
  ReceiveBuffer buffer;
  uint8_t* first = buffer.prepare(0).data();
  std::shared_ptr<const void> held = buffer.retain();
  for (int i = 0; i < 2; ++i) {
    EXPECT_NE(buffer.prepare(0).data(), first);
    buffer.retain();
  }
  held.reset();
  EXPECT_EQ(buffer.prepare(0).data(), first);
}

}  // namespace
}  // namespace pelton::client::detail::connection_test
