// The parts of the SASL state machine that depend on time or on shards. The clock moves only when a test moves it.
#include "broker/network/net/connection_set.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/sasl_authenticate.h"
#include "proto/messages/sasl_handshake.h"
#include "reactor/base/duration.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::authenticator_test {
namespace {

using proto::ErrorCode;

constexpr int64_t kSessionMs = 60'000;
constexpr int32_t kFailureDelayMs = 5'000;

class AuthenticatorTest : public testing::Test, public test::ServedBroker {
 protected:
  void SetUp() override {
    shuffle = false;  // A response that a worker encodes at random would wait for the clock.
    config.sasl_failure_delay_ms = kFailureDelayMs;
    config.layers.from_files = {
        {"sasl.enabled.mechanisms", "PLAIN"},
        {"connections.max.reauth.ms", std::to_string(kSessionMs)},
        {"listener.name.plaintext.plain.sasl.jaas.config",
         R"(org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";)"}};
    start();
  }
  void TearDown() override {
    // Shutdown waits for connections and syncs on a timer, so the clock must run.
    clock_.step_ns = 10'000;
    EXPECT_TRUE(stop());
  }

  void run_for(int64_t ms) {
    clock_.now_ns += ns_of_ms(ms);
    int iterations = 0;
    turn_until([&] { return ++iterations == 100; });
  }
  uint64_t total(uint64_t ShardCounters::* counter) {
    return server->shard(0).counters.*counter + server->shard(1).counters.*counter;
  }
  uint64_t closed(CloseReason reason) {
    const auto index = static_cast<size_t>(reason);
    return server->shard(0).counters.connections_closed[index] + server->shard(1).counters.connections_closed[index];
  }

  ErrorCode handshake() {
    const proto::SaslHandshakeRequest request{.mechanism = "PLAIN"};
    return ErrorCode{call<proto::SaslHandshakeResponse>(request, 1).error_code};
  }
  void send_password(const std::string& password) {
    const std::string token = std::string("\0alice\0", 7) + password;
    send(proto::SaslAuthenticateRequest{.auth_bytes = as_bytes(token)}, 2);
  }
  proto::SaslAuthenticateResponse receive_result() {
    proto::SaslAuthenticateResponse response;
    receive(response, 2);
    return response;
  }
  void log_in() {
    ASSERT_EQ(handshake(), ErrorCode::kNone);
    send_password("secret");
    ASSERT_EQ(receive_result().session_lifetime_ms, kSessionMs);
  }
  void send_list_offsets(int32_t partition_index) {
    proto::ListOffsetsRequest::ListOffsetsPartition partition{.partition_index = partition_index, .timestamp = -1};
    proto::ListOffsetsRequest::ListOffsetsTopic topic{.name = "t", .partitions = {&partition, 1}};
    proto::ListOffsetsRequest request;
    request.topics = {&topic, 1};
    send(request, 7);
  }
  void migrate() {
    create_topic("t", 2);
    const ShardId other = server->shard(0).services->connections.open_connections() > 0 ? 1 : 0;
    const int32_t partition = server->shard(0).catalog->find_partition("t", 0)->shard == other ? 0 : 1;
    for (int i = 0; i < 40; ++i) {
      send_list_offsets(partition);
      proto::ListOffsetsResponse response;
      receive(response, 7);
    }
    ASSERT_EQ(total(&ShardCounters::connections_moved_here), 1U);
  }

 private:
  struct Clock {
    uint64_t now_ns = 1'000'000'000;
    uint64_t step_ns = 0;  // Each reading advances the clock by this much.
  };
  struct ManualIo final : pelton::test::TestIo {
    explicit ManualIo(Clock& shared) : clock(shared) {}
    uint64_t now_ns() override { return clock.now_ns += clock.step_ns; }
    Clock& clock;
  };
  // start() calls this after it has configured its listener, and before it opens the server.
  std::unique_ptr<pelton::test::TestIo> make_io() override {
    config.listeners[0].sasl = true;
    return std::make_unique<ManualIo>(clock_);
  }

  Clock clock_;
};

TEST_F(AuthenticatorTest, AFailureIsCountedAtOnceAndReportedAfterTheDelay) {
  ASSERT_EQ(handshake(), ErrorCode::kNone);
  const uint64_t sent = total(&ShardCounters::bytes_out);
  send_password("wrong");
  send_password("secret");
  turn_until([&] { return total(&ShardCounters::failed_logins) == 1; });
  run_for(kFailureDelayMs - 10);
  EXPECT_EQ(total(&ShardCounters::bytes_out), sent);
  run_for(20);
  EXPECT_EQ(ErrorCode{receive_result().error_code}, ErrorCode::kSaslAuthenticationFailed);
  // The client keeps its socket open, and the broker waits only briefly for it.
  run_for(1'010);
  EXPECT_EQ(closed(CloseReason::kAuthentication), 1U);
  EXPECT_EQ(total(&ShardCounters::logins), 0U);
}

TEST_F(AuthenticatorTest, ShutdownDoesNotWaitForTheFailureDelay) {
  ASSERT_EQ(handshake(), ErrorCode::kNone);
  send_password("wrong");
  turn_until([&] { return total(&ShardCounters::failed_logins) == 1; });
  disconnect();
  for (Shard* shard : server->shards()) server->shard(shard->id()).services->connections.drain();
  turn_until([&] { return closed(CloseReason::kStopping) == 1; });
}

TEST_F(AuthenticatorTest, RequestsDoNotExtendTheDeadline) {
  run_for(0);
  run_for(config.sasl_timeout_ms - 10);
  ASSERT_EQ(handshake(), ErrorCode::kNone);
  run_for(20);
  EXPECT_EQ(closed(CloseReason::kAuthentication), 1U);
}

TEST_F(AuthenticatorTest, ASessionExpiresAfterAMigration) {
  log_in();
  migrate();
  run_for(kSessionMs + 10);
  EXPECT_EQ(closed(CloseReason::kSessionExpired), 0U);
  const uint64_t requests = total(&ShardCounters::requests);
  send_list_offsets(0);
  run_for(0);
  disconnect();
  turn_until([&] { return closed(CloseReason::kSessionExpired) == 1; });
  EXPECT_EQ(total(&ShardCounters::requests), requests);
}

TEST_F(AuthenticatorTest, AnExpiredSessionCanBeRenewedAfterAMigration) {
  log_in();
  migrate();
  run_for(kSessionMs + 10);
  log_in();
  EXPECT_EQ(produce("t"), ErrorCode::kNone);
  EXPECT_EQ(total(&ShardCounters::logins), 1U);
  EXPECT_EQ(total(&ShardCounters::reauthentications), 1U);
}

TEST_F(AuthenticatorTest, ReauthenticationStartsAtMostOnceASecond) {
  log_in();
  log_in();
  migrate();
  EXPECT_EQ(handshake(), ErrorCode::kIllegalSaslState);
  run_for(1'000);
  log_in();
}

}  // namespace
}  // namespace pelton::broker::authenticator_test
