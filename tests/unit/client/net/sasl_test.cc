// SASL through the public clients, against a fake broker.
#include <gmock/gmock.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/config/client_config.h"
#include "pelton/admin.h"
#include "pelton/consumer.h"
#include "proto/messages/add_partitions_to_txn.h"
#include "proto/messages/consumer_group_heartbeat.h"
#include "proto/messages/end_txn.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/sasl_authenticate.h"
#include "proto/messages/sasl_handshake.h"
#include "proto/sasl/scram.h"
#include "tests/unit/client/producer/log_broker.h"

namespace pelton::client::sasl_test {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;
using proto::ApiKey;
using test::FakeExchange;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

constexpr const char* kPassword = "correct horse ";
constexpr const char* kTokenUrl = "sasl.oauthbearer.token.endpoint.url";

std::string jaas(const std::string& entry) { return "org.apache.kafka.common.security." + entry; }

Properties login(const std::string& mechanism) {
  Properties properties{{"security.protocol", "SASL_PLAINTEXT"}, {"sasl.mechanism", mechanism}};
  if (mechanism != "OAUTHBEARER") properties.set("sasl.username", "alice").set("sasl.password", kPassword);
  return properties;
}

int64_t wall_ms() { return std::chrono::system_clock::now().time_since_epoch() / 1ms; }

bool eventually(const std::function<bool()>& holds) {
  for (auto deadline = std::chrono::steady_clock::now() + 30s; !holds(); std::this_thread::sleep_for(2ms)) {
    if (std::chrono::steady_clock::now() > deadline) return false;
  }
  return true;
}

Expected<detail::ClientConfig> read(Properties properties) {
  detail::PropertyReader reader(properties.set("bootstrap.servers", "127.0.0.1:1"));
  detail::ClientConfig config = detail::read_client_config(reader, "producer", {});
  if (Error error = reader.finish()) return error;
  return config;
}

TEST(SaslConfigTest, ReadsTheFileOfAJavaClient) {
  Properties properties{{"security.protocol", "SASL_SSL"},
                        {"sasl.mechanism", "SCRAM-SHA-512"},
                        {"sasl.jaas.config", jaas(R"(scram.ScramLoginModule required username="a" password="b c";)")},
                        {"sasl.login.refresh.window.factor", "0.8"},
                        {"sasl.kerberos.service.name", "kafka"}};
  auto config = read(properties);
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_TRUE(config->tls);
  EXPECT_EQ(config->sasl->mechanism, detail::SaslMechanism::kScramSha512);
  EXPECT_EQ(config->sasl->username + "/" + config->sasl->password, "a/b c");

  config = read({{"sasl.mechanism", "GSSAPI"}, {"sasl.jaas.config", "not valid"}, {"sasl.login.class", "x"}});
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_FALSE(config->sasl);
}

TEST(SaslConfigTest, ExplainsMistakesWithoutTheSecret) {
  auto with_jaas = [](const std::string& mechanism, const std::string& text) {
    return Properties{
        {"security.protocol", "SASL_PLAINTEXT"}, {"sasl.mechanism", mechanism}, {"sasl.jaas.config", text}};
  };
  const std::string entry = jaas("plain.PlainLoginModule required username=a password=horse");
  const std::string kerberos = "com.sun.security.auth.module.Krb5LoginModule required ";
  const std::pair<Properties, std::string> mistakes[] = {
      {{{"security.protocol", "SASL_SSL"}}, "sasl.mechanism is required"},
      {login("GSSAPI"), "remove sasl.password"},
      {with_jaas("GSSAPI", entry + ";"), "needs the login module"},
      {with_jaas("GSSAPI", kerberos + ";"), "useKeyTab=true or useTicketCache=true"},
      {with_jaas("GSSAPI", kerberos + "useKeyTab=true;"), "needs the option principal"},
      {with_jaas("GSSAPI", kerberos + "useKeyTab=true principal=a isInitiator=false;"), "cannot log in"},
      {with_jaas("GSSAPI", kerberos + "useTicketCache=true;").set("sasl.kerberos.keytab", "a"), "cannot be combined"},
      {with_jaas("GSSAPI", kerberos + "useTicketCache=true serviceName=a;").set("sasl.kerberos.service.name", "b"),
       "serviceName differs"},
      {login("SCRAM-SHA-1"), "one of PLAIN, SCRAM-SHA-256"},
      {login("PLAIN").set("security.protocol", "SSL"), "set security.protocol to SASL_SSL"},
      {login("PLAIN").set("sasl.password", ""), "needs a password"},
      {login("PLAIN").set("sasl.username", ""), "needs a user name"},
      {login("PLAIN").set("sasl.password", "horse\0"s), "NUL"},
      {login("PLAIN").set("sasl.jaas.config", entry + ";"), "cannot be combined"},
      {login("PLAIN").set("sasl.client.callback.handler.class", "my.Handler"), "cannot load Java classes"},
      {with_jaas("PLAIN", entry), "Invalid value for sasl.jaas.config"},
      {with_jaas("PLAIN", entry + ";" + entry + ";"), "exactly one"},
      {with_jaas("PLAIN", "my.Module required password=horse;"), "must name"},
      {with_jaas("PLAIN", entry + " tokenauth=true;"), "Delegation tokens"},
      {with_jaas("OAUTHBEARER", entry + ";"), "OAuthBearerLoginModule"},
      {with_jaas("OAUTHBEARER", jaas("oauthbearer.OAuthBearerLoginModule required extension_auth=horse;"))
           .set(kTokenUrl, "file:/token"),
       "not a valid SASL extension"},
      {login("OAUTHBEARER"), "needs a token"},
      {login("OAUTHBEARER").set("sasl.password", kPassword), "remove sasl.password"},
      {login("OAUTHBEARER").set(kTokenUrl, "https://a:horse@127.0.0.1/token"), "needs sasl.oauthbearer.client.id"},
      {login("OAUTHBEARER").set(kTokenUrl, "ftp://a:horse@127.0.0.1/token"), "URL is not supported"},
      {login("OAUTHBEARER").set("sasl.oauthbearer.extensions", "a=b,horse"), "list of name=value"},
  };
  for (const auto& [properties, wanted] : mistakes) {
    Error error = read(properties).error();
    EXPECT_EQ(error.code(), ErrorCode::kInvalidProperty) << wanted;
    EXPECT_THAT(error.message(), HasSubstr(wanted));
    EXPECT_THAT(error.message(), Not(HasSubstr("horse")));
  }
}

class SaslTest : public testing::Test {
 protected:
  struct Verdict {
    std::string challenge;
    std::string failure;
    int64_t lifetime_ms = 0;
  };
  using Judge = std::function<Verdict(const std::string& message)>;

  SaslTest() {
    handshake(0);
    judge([](const std::string&) { return Verdict{}; });
  }

  void handshake(int16_t error_code) {
    broker_.fake.on(ApiKey::kSaslHandshake, [error_code](FakeExchange& exchange) {
      std::vector<std::string_view> offered = {"GSSAPI", "SCRAM\n"};
      exchange.respond(proto::SaslHandshakeResponse{error_code, offered});
    });
  }
  void judge(Judge decide) {
    broker_.fake.on(ApiKey::kSaslAuthenticate, [this, decide = std::move(decide)](FakeExchange& exchange) {
      std::string message(as_text(exchange.decode<proto::SaslAuthenticateRequest>().auth_bytes));
      Verdict verdict = decide(message);
      {
        std::lock_guard lock(mutex_);
        messages_.push_back(message);
      }
      exchange.respond(proto::SaslAuthenticateResponse{static_cast<int16_t>(verdict.failure.empty() ? 0 : 58),
                                                       verdict.failure, as_bytes(verdict.challenge),
                                                       verdict.lifetime_ms});
    });
  }
  // Serves one SCRAM-SHA-256 login at a time. `tamper` may change each of the server's messages.
  void serve_scram(const std::string& salt, int32_t iterations, const std::function<void(std::string&)>& tamper = {}) {
    using namespace proto::sasl;
    constexpr ScramHash kHash = ScramHash::kSha256;
    auto credential = make_credential(kHash, salt_password(kHash, kPassword, salt, iterations), salt, iterations);
    judge([=, server = std::optional<ScramServer>()](const std::string& message) mutable {
      Verdict verdict;
      if (auto first = parse_client_first(message)) {
        verdict.challenge = server.emplace(kHash, *first, credential, "server").first_message();
      } else if (auto last = server->final_message(message)) {
        verdict.challenge = *last;
      } else {
        verdict.failure = "wrong proof";
      }
      if (tamper) tamper(verdict.challenge);
      return verdict;
    });
  }
  void restart_and_refuse(int logins) {
    judge([logins](const std::string&) mutable { return Verdict{.failure = logins-- > 0 ? "no such user" : ""}; });
    broker_.fake.drop_connections();
  }
  void serve_coordinator() {
    broker_.fake.on(ApiKey::kFindCoordinator, [port = broker_.fake.port()](FakeExchange& exchange) {
      using Reply = proto::FindCoordinatorResponse;
      Reply::Coordinator found{"g", proto::BrokerId(0), "127.0.0.1", port};
      exchange.respond(exchange.version() >= 4 ? Reply{.coordinators = {&found, 1}}
                                               : Reply{.node_id = found.node_id, .host = found.host, .port = port});
    });
  }
  std::vector<std::string> messages() {
    std::lock_guard lock(mutex_);
    return messages_;
  }

  Admin admin(Properties properties, TokenCallback callback = {}) {
    return *Admin::create(properties.set("bootstrap.servers", broker_.fake.address()),
                          {.token_callback = std::move(callback)});
  }
  std::string login_error(Properties properties, TokenCallback callback = {}) {
    Error error = admin(std::move(properties), std::move(callback)).list_topics().error();
    EXPECT_EQ(error.code(), ErrorCode::kAuthentication) << error.message();
    return error.message();
  }

  std::mutex mutex_;
  std::vector<std::string> messages_;
  test::LogBroker broker_;
};

TEST_F(SaslTest, SendsThePlainMessageWithTheExactPassword) {
  EXPECT_TRUE(admin(login("PLAIN")).list_topics());
  EXPECT_THAT(messages(), ElementsAre("\0alice\0correct horse "s));
}

TEST_F(SaslTest, EveryClientReportsAFailedLoginWithTheBrokersMessage) {
  judge([](const std::string&) { return Verdict{.failure = "Invalid\nuser"}; });
  EXPECT_THAT(login_error(login("PLAIN")), testing::ContainsRegex("as \"alice\" with PLAIN: Invalid[^\n]+user"));
  EXPECT_EQ(broker_.producer(login("PLAIN")).send({"t", {}, "v"}).get().error().code(), ErrorCode::kAuthentication);
  EXPECT_EQ(broker_.producer(login("PLAIN").set("transactional.id", "x")).init_transactions().code(),
            ErrorCode::kAuthentication);
  for (bool subscribes : {false, true}) {
    auto consumer =
        Consumer::create(login("PLAIN").set("bootstrap.servers", broker_.fake.address()).set("group.id", "g"));
    ASSERT_FALSE(subscribes ? consumer->subscribe({"t"}) : consumer->assign({{"t", 0}}));
    EXPECT_EQ(consumer->poll(60s).error().code(), ErrorCode::kAuthentication);
  }
  EXPECT_EQ(broker_.fake.requests(ApiKey::kMetadata), 0);
}

TEST_F(SaslTest, BacksOffAfterAFailedLoginAndRecovers) {
  judge([](const std::string&) { return Verdict{.failure = "no"}; });
  Admin client = admin(login("PLAIN").set("reconnect.backoff.ms", "0"));
  auto start = std::chrono::steady_clock::now();
  for (int i = 0; i < 3; ++i) EXPECT_EQ(client.list_topics().error().code(), ErrorCode::kAuthentication);
  EXPECT_GE(std::chrono::steady_clock::now() - start, 240ms);  // A slow machine cannot break a lower bound.
  judge([](const std::string&) { return Verdict{}; });
  EXPECT_TRUE(client.list_topics());
}

TEST_F(SaslTest, QueuedRecordsOutlastRefusedLoginsAfterARestart) {
  Producer producer = broker_.producer(login("PLAIN"));
  ASSERT_TRUE(producer.send({"t", {}, "first"}).get());
  restart_and_refuse(3);
  DeliveryFuture second = producer.send({"t", {}, "second"});
  EXPECT_EQ(second.get().error().message(), "");
  EXPECT_THAT(broker_.log().values, ElementsAre("first", "second"));
}

TEST_F(SaslTest, QueuedRecordsOutlastARefusedReauthentication) {
  // Both connections get a short session, and both of their re-authentications fail.
  judge([logins = 0](const std::string&) mutable {
    ++logins;
    return Verdict{.failure = logins == 3 || logins == 4 ? "not now" : "", .lifetime_ms = logins <= 2 ? 200 : 0};
  });
  Producer producer = broker_.producer(login("PLAIN"));
  EXPECT_TRUE(eventually([&] {
    EXPECT_EQ(producer.send({"t", {}, "v"}).get().error().message(), "");
    return messages().size() >= 5;
  }));
}

TEST_F(SaslTest, QueuedRecordsOutlastAFailureOfTheTokenCallback) {
  std::atomic<int> failures{0};
  auto callback = [&]() -> Expected<OAuthToken> {
    if (failures-- > 0) return Error(ErrorCode::kNetwork, "the provider is down");
    return OAuthToken{"token"};
  };
  Producer producer = broker_.producer(login("OAUTHBEARER"), {.token_callback = callback});
  ASSERT_TRUE(producer.send({"t", {}, "first"}).get());
  failures = 2;
  broker_.fake.drop_connections();
  EXPECT_EQ(producer.send({"t", {}, "second"}).get().error().message(), "");
  EXPECT_LT(failures, 0);
}

TEST_F(SaslTest, AnAdminCallOutlastsRefusedLoginsAfterARestart) {
  Admin client = admin(login("PLAIN"));
  ASSERT_TRUE(client.list_topics());
  restart_and_refuse(2);
  EXPECT_EQ(client.list_topics().error().message(), "");
}

TEST_F(SaslTest, ATransactionOutlastsRefusedLoginsAfterARestart) {
  serve_coordinator();
  broker_.fake.on(ApiKey::kEndTxn, [](FakeExchange& exchange) { exchange.respond(proto::EndTxnResponse{}); });
  broker_.fake.on(ApiKey::kAddPartitionsToTxn, [](FakeExchange& exchange) {
    proto::AddPartitionsToTxnResponse::AddPartitionsToTxnPartitionResult partition{};
    proto::AddPartitionsToTxnResponse::AddPartitionsToTxnTopicResult topic{"t", {&partition, 1}};
    exchange.respond(proto::AddPartitionsToTxnResponse{.results_by_topic_v3_and_below = {&topic, 1}});
  });
  Producer producer = broker_.producer(login("PLAIN").set("transactional.id", "x"));
  ASSERT_FALSE(producer.init_transactions());
  ASSERT_FALSE(producer.begin_transaction());
  ASSERT_TRUE(producer.send({"t", {}, "v"}).get());
  restart_and_refuse(3);
  EXPECT_EQ(producer.commit_transaction().message(), "");
}

TEST_F(SaslTest, AConsumerOutlastsRefusedLoginsAndStaysInItsGroup) {
  serve_coordinator();
  std::atomic<int> joins_and_leaves{0};
  broker_.fake.on(ApiKey::kConsumerGroupHeartbeat, [&](FakeExchange& exchange) {
    if (exchange.decode<proto::ConsumerGroupHeartbeatRequest>().member_epoch <= 0) ++joins_and_leaves;
    exchange.respond(proto::ConsumerGroupHeartbeatResponse{.member_epoch = 1, .heartbeat_interval_ms = 10});
  });
  auto consumer =
      Consumer::create(login("PLAIN").set("bootstrap.servers", broker_.fake.address()).set("group.id", "g"));
  ASSERT_FALSE(consumer->subscribe({"t"}));
  auto poll_for_heartbeats = [&] {
    return eventually([&, wanted = broker_.fake.requests(ApiKey::kConsumerGroupHeartbeat) + 3] {
      EXPECT_EQ(consumer->poll(1ms).error().message(), "");
      return broker_.fake.requests(ApiKey::kConsumerGroupHeartbeat) >= wanted;
    });
  };
  ASSERT_TRUE(poll_for_heartbeats());
  restart_and_refuse(3);
  ASSERT_TRUE(poll_for_heartbeats());
  EXPECT_EQ(joins_and_leaves, 1);
}

TEST_F(SaslTest, RevokedCredentialsAreReportedAfterTheTimeouts) {
  Properties properties = login("PLAIN").set("request.timeout.ms", "1000");
  Producer producer = broker_.producer(Properties(properties).set("delivery.timeout.ms", "2000"));
  ASSERT_TRUE(eventually([&] { return static_cast<bool>(producer.send({"t", {}, "first"}).get()); }));
  auto consumer = Consumer::create(properties.set("bootstrap.servers", broker_.fake.address()));
  ASSERT_TRUE(consumer->partitions_for("t"));
  restart_and_refuse(INT32_MAX);
  ASSERT_FALSE(consumer->assign({{"t", 0}}));
  Error error = producer.send({"t", {}, "second"}).get().error();
  EXPECT_EQ(error.code(), ErrorCode::kTimedOut);
  EXPECT_THAT(error.message(), HasSubstr("no such user"));
  EXPECT_EQ(consumer->poll(60s).error().code(), ErrorCode::kAuthentication);
}

TEST_F(SaslTest, ExplainsAListenerThatDoesNotMatch) {
  handshake(33);
  EXPECT_THAT(login_error(login("PLAIN")), testing::ContainsRegex("one of .GSSAPI, SCRAM[^\n]+$"));
  handshake(34);
  EXPECT_THAT(login_error(login("PLAIN")), HasSubstr("set security.protocol to PLAINTEXT or SSL"));
  EXPECT_TRUE(messages().empty());

  broker_.fake.on(ApiKey::kMetadata, [](FakeExchange& exchange) { exchange.disconnect(); });
  std::atomic<bool> has_hint{false};
  auto log = [&](LogLevel, std::string_view text) { has_hint = has_hint || text.contains("SASL_PLAINTEXT"); };
  Producer producer = broker_.producer({{"max.block.ms", "0"}}, {.log = log});
  EXPECT_FALSE(producer.partitions_for("t"));
  EXPECT_TRUE(eventually([&] { return has_hint.load(); }));
}

TEST_F(SaslTest, WithholdsAnEchoedSecretAndShortensALongMessage) {
  judge([](const std::string& message) { return Verdict{.failure = "bad: " + message}; });
  EXPECT_THAT(login_error(login("PLAIN")), Not(HasSubstr("horse")));
  judge([](const std::string&) { return Verdict{.failure = std::string(30'000, 'x')}; });
  EXPECT_LT(login_error(login("PLAIN")).size(), 700U);
}

TEST_F(SaslTest, ScramFollowsAChangeOfTheSaltOrTheIterations) {
  Admin client = admin(login("SCRAM-SHA-256"));
  for (auto [salt, iterations] : {std::pair{"one", 4096}, {"one", 4096}, {"two", 4096}, {"two", 4097}}) {
    serve_scram(salt, iterations);
    broker_.fake.drop_connections();
    EXPECT_TRUE(client.list_topics()) << salt << iterations;
  }
  EXPECT_EQ(messages().size(), 8U);
  EXPECT_NE(messages()[0], messages()[2]);  // Each login has its own nonce.
}

TEST_F(SaslTest, ScramRejectsAServerThatCannotProveItself) {
  auto rejects = [&](const std::string& from, const std::string& to, const std::string& wanted) {
    serve_scram("salt", 4096, [=](std::string& message) {
      size_t at = from.starts_with(',') ? message.find(from) : message.starts_with(from) ? 0 : std::string::npos;
      if (at != std::string::npos) message.replace(at, from == "v=" ? message.size() : from.size(), to);
    });
    EXPECT_THAT(login_error(login("SCRAM-SHA-256")), HasSubstr(wanted)) << to;
  };
  rejects("r=", "r=!", "nonce");
  rejects(",i=4096", ",i=1", "iterations");
  rejects(",i=4096", ",i=2000000000", "iterations");
  rejects(",s=", ",s=!", "server-first");
  rejects("v=", "v=" + std::string(43, 'A') + "=", "signature");
  rejects("v=", "", "server-final");
  // This server reports success at once, without a challenge.
  judge([](const std::string&) { return Verdict{}; });
  EXPECT_THAT(login_error(login("SCRAM-SHA-256")), HasSubstr("server-first"));
  EXPECT_EQ(broker_.fake.requests(ApiKey::kMetadata), 0);
}

TEST_F(SaslTest, ReauthenticatesOnTheSameConnectionsWithoutDisturbingRecords) {
  judge([](const std::string&) { return Verdict{.lifetime_ms = 50}; });
  Producer producer =
      broker_.producer(login("PLAIN").set("linger.ms", "0").set("retries", "0").set("enable.idempotence", "false"));
  std::vector<std::string> sent;
  ASSERT_TRUE(eventually([&] {
    for (int i = 0; i < 10; ++i) producer.send({"t", {}, sent.emplace_back(std::to_string(sent.size()))}, {});
    return messages().size() >= 6;
  }));
  ASSERT_FALSE(producer.flush());
  EXPECT_EQ(broker_.log().values, sent);
  EXPECT_EQ(broker_.fake.accepted(), 2);
}

TEST_F(SaslTest, ReauthenticationWaitsForTheRequestsInFlight) {
  judge([](const std::string&) { return Verdict{.lifetime_ms = 300}; });
  // The broker does not respond to the request, so only a new connection may log in.
  broker_.fake.on(ApiKey::kMetadata, [](FakeExchange&) {});
  Admin client = admin(login("PLAIN").set("default.api.timeout.ms", "800"));
  EXPECT_EQ(client.list_topics().error().code(), ErrorCode::kTimedOut);
  EXPECT_LE(broker_.fake.requests(ApiKey::kSaslHandshake), broker_.fake.accepted());
}

TEST_F(SaslTest, ReconnectsIfTheBrokerRefusesToReauthenticate) {
  std::atomic<int> handshakes{0};
  broker_.fake.on(ApiKey::kSaslHandshake, [&](FakeExchange& exchange) {
    exchange.respond(proto::SaslHandshakeResponse{static_cast<int16_t>(++handshakes == 2 ? 34 : 0)});
  });
  judge([&](const std::string&) { return Verdict{.lifetime_ms = handshakes == 1 ? 20 : INT64_MAX}; });
  Admin client = admin(login("PLAIN"));
  EXPECT_TRUE(eventually([&] {
    EXPECT_TRUE(client.list_topics());
    return handshakes == 3;
  }));
  EXPECT_EQ(broker_.fake.accepted(), 2);
}

TEST_F(SaslTest, RefreshesATokenAndKeepsItWhileTheCallbackFails) {
  std::atomic<int> calls{0};
  auto callback = [&]() -> Expected<OAuthToken> {
    int call = ++calls;
    if (call == 1) return OAuthToken{"first", wall_ms() + 1500, {{"b", "2"}}};
    if (call == 2) return Error(ErrorCode::kNetwork, "the provider is down");
    return OAuthToken{"second", INT64_MAX};
  };
  auto properties =
      login("OAUTHBEARER").set("sasl.jaas.config", jaas("oauthbearer.OAuthBearerLoginModule required extension_a=x;"));
  Admin client = admin(properties, callback);
  ASSERT_TRUE(client.list_topics());
  EXPECT_THAT(messages(), ElementsAre("n,,\001auth=Bearer first\001a=x\001b=2\001\001"));
  EXPECT_TRUE(eventually([&] { return calls >= 2; }));  // No login has asked for this call.
  EXPECT_TRUE(eventually([&] {
    broker_.fake.drop_connections();
    return client.list_topics() && messages().back().contains("second");
  }));
  EXPECT_EQ(calls, 3);
}

TEST_F(SaslTest, ReportsARejectedTokenAndRequestsAnother) {
  judge([](const std::string& message) {
    if (message == "\001") return Verdict{.failure = "failed"};
    return Verdict{message.contains("token1") ? R"({"status":"invalid_token"})" : ""};
  });
  int calls = 0;
  Admin client = admin(login("OAUTHBEARER"), [&] { return OAuthToken{"token" + std::to_string(++calls), INT64_MAX}; });
  EXPECT_THAT(client.list_topics().error().message(), HasSubstr("invalid_token"));
  EXPECT_TRUE(client.list_topics());
}

TEST_F(SaslTest, ReportsACallbackThatFailsOrBlocks) {
  auto error_of = [&](const Expected<OAuthToken>& token) {
    return login_error(login("OAUTHBEARER"), [=] { return token; });
  };
  EXPECT_THAT(error_of(Error(ErrorCode::kTimedOut, "no route")), HasSubstr("no route"));
  EXPECT_THAT(error_of(OAuthToken{}), HasSubstr("empty"));
  EXPECT_THAT(error_of(OAuthToken{"a\001b"}), HasSubstr("not printable"));
  EXPECT_THAT(error_of(OAuthToken{"a", 1}), HasSubstr("expired"));
  EXPECT_THAT(error_of(OAuthToken{"a", 0, {{"auth", "b"}}}), HasSubstr("extension"));
  EXPECT_THAT(login_error(login("OAUTHBEARER"), []() -> OAuthToken { throw std::runtime_error("x"); }),
              HasSubstr("threw"));
  EXPECT_TRUE(messages().empty());

  std::promise<void> release;
  Admin client = admin(login("OAUTHBEARER").set("socket.connection.setup.timeout.ms", "300"),
                       [released = release.get_future().share()] {
                         released.wait();
                         return OAuthToken{"late", INT64_MAX};
                       });
  Error error = client.list_topics().error();
  release.set_value();
  EXPECT_EQ(error.code(), ErrorCode::kAuthentication);
  EXPECT_THAT(error.message(), HasSubstr("within 300 ms"));
  EXPECT_TRUE(eventually([&] { return static_cast<bool>(client.list_topics()); }));
}

TEST_F(SaslTest, ReadsTheTokenFileForEveryLogin) {
  std::string stem = testing::TempDir() + std::to_string(getpid());
  Admin client = admin(login("OAUTHBEARER").set(kTokenUrl, "file://" + stem + "%20token"));
  EXPECT_THAT(client.list_topics().error().message(), HasSubstr("does not exist"));
  for (std::string token : {"first", "second"}) {
    std::ofstream(stem + " token") << (token == "first" ? "" : "\xEF\xBB\xBF") << token << "\r\n";
    broker_.fake.drop_connections();
    ASSERT_TRUE(client.list_topics());
    EXPECT_EQ(messages().back(), "n,,\001auth=Bearer " + token + "\001\001");
  }
  std::filesystem::remove(stem + " token");
}

}  // namespace
}  // namespace pelton::client::sasl_test
