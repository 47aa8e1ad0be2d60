#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <string>

#include "client/config/client_config.h"
#include "client/config/errors.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::client::detail::config_test {
namespace {

using testing::HasSubstr;
using testing::Not;

Expected<ClientConfig> read(const Properties& properties) {
  PropertyReader reader(properties);
  ClientConfig config = read_client_config(reader, "producer", {});
  if (Error error = reader.finish()) return error;
  return config;
}

std::string error_of(const std::string& name, const std::string& value) {
  return read(Properties{{"bootstrap.servers", "a:1"}}.set(name, value)).error().message();
}

TEST(ClientConfig, ReadsAddressesAndKeepsKafkasDefaults) {
  auto config = read({{"bootstrap.servers", " a:1, [::1]:9092 ,PLAINTEXT://b:65535,"}});
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_THAT(config->bootstrap_servers,
              testing::ElementsAre(Endpoint{"a", 1}, Endpoint{"::1", 9092}, Endpoint{"b", 65535}));
  EXPECT_EQ(config->bootstrap_servers[1].to_string(), "[::1]:9092");
  EXPECT_THAT(config->client_id, testing::StartsWith("producer-"));
  EXPECT_EQ(config->request_timeout_ms, 30'000);
  EXPECT_EQ(config->reconnect_backoff_max_ms, 1000);
  EXPECT_TRUE(config->rebootstrap);
  EXPECT_TRUE(config->verify_host_name);
  EXPECT_EQ(config->tls, nullptr);
}

TEST(ClientConfig, ThePortIsOptional) {
  EXPECT_THAT(read({{"bootstrap.servers", "a,[::1]"}})->bootstrap_servers,
              testing::ElementsAre(Endpoint{"a", 9092}, Endpoint{"::1", 9092}));
}

TEST(ClientConfig, RejectsBadAddresses) {
  for (const char* address : {"9092", "[]", "a:", ":1", "a:0", "a:65536", "a:1x", "a b:1"}) {
    EXPECT_THAT(error_of("bootstrap.servers", address), HasSubstr("expected host:port")) << address;
  }
  EXPECT_THAT(read({}).error().message(), HasSubstr("bootstrap.servers is required"));
}

TEST(ClientConfig, SuggestsTheNameOfAMisspeltProperty) {
  EXPECT_THAT(error_of("request.timeuot.ms", "1"), HasSubstr("did you mean \"request.timeout.ms\"?"));
  EXPECT_THAT(read({{"bootstrap.server", "a:1"}}).error().message(), HasSubstr("did you mean \"bootstrap.servers\"?"));
  EXPECT_EQ(error_of("nothing.like.it", "1"), "Unknown property \"nothing.like.it\"");
}

TEST(ClientConfig, RejectsBadValues) {
  for (const char* value : {"", "-1", "1s", "2147483648", "99999999999999999999"}) {
    EXPECT_THAT(error_of("request.timeout.ms", value), HasSubstr("an integer from 0 to 2147483647")) << value;
  }
  EXPECT_THAT(error_of("pelton.io.backend", "kqueue"), HasSubstr("one of auto, epoll, io_uring"));
  EXPECT_THAT(error_of("security.protocol", "sasl_ssl"), HasSubstr("sasl.mechanism is required"));
}

TEST(ClientConfig, AcceptsHarmlessJavaProperties) {
  EXPECT_EQ(error_of("metric.reporters", "com.example.Reporter"), "");
  EXPECT_EQ(error_of("enable.metrics.push", "false"), "");
}

TEST(ClientConfig, PrintsNoPassword) {
  for (auto [name, value] : {std::pair("ssl.keystore.pasword", "hunter2"), {"bootstrap.servers", "me:hunter2@a:1"}}) {
    EXPECT_THAT(error_of(name, value), testing::AllOf(Not(""), Not(HasSubstr("hunter2"))));
  }
}

TEST(ClientConfig, AnInitialReconnectBackoffAloneIsConstant) {
  EXPECT_EQ(read({{"bootstrap.servers", "a:1"}, {"reconnect.backoff.ms", "5000"}})->reconnect_backoff_max_ms, 5000);
}

TEST(Backoff, DoublesWithJitterUpToItsMaximum) {
  EXPECT_EQ(backoff_ns(100, 1000, 0, 0), 80'000'000U);
  EXPECT_EQ(backoff_ns(100, 1000, 0, 40'000'000), 120'000'000U);
  EXPECT_EQ(backoff_ns(100, 1000, 2, 80'000'000), 400'000'000U);
  EXPECT_EQ(backoff_ns(100, 1000, INT32_MAX, 400'000'000), 1'000'000'000U);
  EXPECT_EQ(backoff_ns(0, 1000, INT32_MAX, 7), 0U);
  EXPECT_EQ(backoff_ns(INT64_MAX, 10, 3, 7), 10'000'000U);
}

TEST(Errors, NameTheCodeAndSanitizeTheBrokersText) {
  EXPECT_FALSE(broker_error(0, "x"));
  Error error = broker_error(6, "Produce", "a\nb" + std::string(10'000, 'c'));
  EXPECT_THAT(error.message(), testing::StartsWith("Produce: NOT_LEADER_OR_FOLLOWER: a\\x0"));
  EXPECT_LT(error.message().size(), 600U);
  EXPECT_TRUE(error.retriable());
  EXPECT_FALSE(broker_error(10, "x").retriable());
  EXPECT_EQ(broker_error(-106, "x").code(), ErrorCode::kUnknownServerError);
  EXPECT_EQ(to_string(ErrorCode::kTimedOut), "TIMED_OUT");
}

TEST(ClientConfig, WarnsOfObsoleteTlsVersions) {
  Properties properties{
      {"bootstrap.servers", "a:1"}, {"security.protocol", "SSL"}, {"ssl.enabled.protocols", "TLSv1.2,TLSv1.1,TLSv1"}};
  PropertyReader reader(properties);
  std::string logged;
  read_client_config(reader, "producer", [&](LogLevel, std::string_view text) { logged += text; });
  EXPECT_FALSE(reader.finish());
  EXPECT_EQ(logged, "ssl.enabled.protocols: ignoring the obsolete TLSv1.1, TLSv1");
}

TEST(PropertiesFile, IsDecodedFromCommonEncodings) {
  using namespace std::string_literals;
  pelton::test::TempDir dir;
  std::string path = dir / "client.properties";
  for (const std::string& bytes : {"k=\xE9\n"s, "\xEF\xBB\xBFk=\xC3\xA9\r\n"s, "\xFF\xFEk\0=\0\xE9\0"s}) {
    std::ofstream(path) << bytes;
    EXPECT_EQ(Properties::load(path)->entries(), (Properties::Map{{"k", "\xC3\xA9"}}));
  }
  std::ofstream(path) << "key=\0\0"s;
  EXPECT_THAT(Properties::load(path).error().message(), HasSubstr("save it as UTF-8"));
}

TEST(PropertiesFile, HasJavasSyntax) {
  pelton::test::TempDir dir;
  std::string path = dir / "client.properties";
  EXPECT_EQ(Properties::load(path).error().code(), ErrorCode::kSystem);
  std::ofstream(path) << "# comment\na=1\nb : x\\\n   y\\u00e9\na=2\n";
  EXPECT_EQ(Properties::load(path)->entries(), (Properties::Map{{"a", "2"}, {"b", "xy\xc3\xa9"}}));
  std::ofstream(path) << "\na=\\u12\n";
  EXPECT_THAT(Properties::load(path).error().message(), HasSubstr("line 2"));
}

}  // namespace
}  // namespace pelton::client::detail::config_test
