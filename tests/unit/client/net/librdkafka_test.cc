#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "client/consumer/consumer_config.h"
#include "client/producer/producer_config.h"

namespace pelton::client::detail::librdkafka_test {
namespace {

using testing::HasSubstr;

class LibrdkafkaProperties : public testing::Test {
 protected:
  Expected<produce::ProducerConfig> producer(Properties properties) {
    return produce::read_producer_config(properties.set("bootstrap.servers", "a"), log_);
  }
  Expected<ConsumerConfig> consumer(Properties properties) {
    return read_consumer_config(properties.set("bootstrap.servers", "a"), log_);
  }

  std::string logged_;
  LogSink log_ = [this](LogLevel, std::string_view text) { logged_ += text; };
};

TEST_F(LibrdkafkaProperties, ConfigureAProducer) {
  auto config = producer({{"metadata.broker.list", "a"},
                          {"queue.buffering.max.ms", "0.5"},
                          {"queue.buffering.max.kbytes", "4194304"},
                          {"message.timeout.ms", "5000"},
                          {"socket.timeout.ms", "60000"},
                          {"socket.send.buffer.bytes", "0"},
                          {"max.in.flight", "1000000"},
                          {"compression.codec", "gzip"},
                          {"compression.level", "12"},
                          {"enable.ssl.certificate.verification", "1"}});
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_EQ(config->linger_ms, 1);
  EXPECT_EQ(config->buffer_bytes, size_t{4} << 30);
  EXPECT_EQ(config->delivery_timeout_ms, 5000);
  EXPECT_EQ(config->client.request_timeout_ms, 4999);
  EXPECT_EQ(config->client.send_buffer_bytes, -1);
  EXPECT_EQ(config->client.max_in_flight, 5);
  EXPECT_EQ(config->codec, proto::Codec::kGzip);
  EXPECT_EQ(config->levels.gzip, 9);
  EXPECT_EQ(logged_, "");
  EXPECT_EQ(producer({{"message.timeout.ms", "0"}})->delivery_timeout_ms, INT32_MAX);
}

TEST_F(LibrdkafkaProperties, ConfigureAConsumerAndWarnOfTheRest) {
  auto config = consumer({{"auto.offset.reset", "smallest"},
                          {"fetch.wait.max.ms", "7"},
                          {"topic.metadata.refresh.interval.ms", "-1"},
                          {"metadata.max.age.ms", "900000"},
                          {"message.timeout.ms", "10"},
                          {"acks", "1"},
                          {"debug", "all"}});
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_EQ(config->offset_reset, OffsetReset::kEarliest);
  EXPECT_EQ(config->fetch_max_wait_ms, 7);
  EXPECT_EQ(config->client.metadata_max_age_ms, 900'000);
  EXPECT_EQ(config->client.request_timeout_ms, 30'000);
  EXPECT_EQ(logged_, "These properties have no effect on this client: acks, debug, message.timeout.ms");
}

TEST_F(LibrdkafkaProperties, ATopicPropertyMayHaveAPrefix) {
  auto config = producer({{"topic.message.timeout.ms", "5000"}, {"topic.auto.offset.reset", "end"}});
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_EQ(config->delivery_timeout_ms, 5000);
  EXPECT_THAT(producer({{"topic.acks", "1"}, {"acks", "all"}}).error().message(), HasSubstr("one setting"));
}

TEST_F(LibrdkafkaProperties, ClassicSettingsWarnUnlessTheProtocolIsChosen) {
  EXPECT_TRUE(consumer({{"session.timeout.ms", "9000"}, {"group.protocol", "classic"}}));
  EXPECT_EQ(logged_, "");
  EXPECT_TRUE(consumer({{"session.timeout.ms", "9000"}}));
  EXPECT_THAT(logged_, HasSubstr("group.protocol=classic"));
}

TEST_F(LibrdkafkaProperties, AnAmbiguousZeroIsReported) {
  for (const char* name : {"connections.max.idle.ms", "auto.commit.interval.ms"}) {
    EXPECT_TRUE(consumer({{name, "0"}}));
    EXPECT_THAT(std::exchange(logged_, ""), HasSubstr("\"never\" in librdkafka"));
    EXPECT_THAT(consumer({{name, "0"}, {"fetch.wait.max.ms", "1"}}).error().message(), HasSubstr(name));
  }
}

TEST_F(LibrdkafkaProperties, AZeroIntervalIsHarmlessWithoutAutomaticCommits) {
  for (const char* off : {"false", "False", "0"}) {
    EXPECT_TRUE(consumer({{"auto.commit.interval.ms", "0"}, {"enable.auto.commit", off}, {"fetch.wait.max.ms", "1"}}));
  }
}

TEST_F(LibrdkafkaProperties, TheLinesOfABrokenValueAreNotQuoted) {
  Error error = producer({{"ssl.key.pem", "-----BEGIN"}, {"MIIsecret+1", ""}, {"secret/2", "="}}).error();
  EXPECT_THAT(error.message(), HasSubstr("without a dot (2)"));
  for (const char* line : {"MII", "secret/2"}) EXPECT_FALSE(error.message().contains(line));
}

TEST_F(LibrdkafkaProperties, OneErrorListsAllMistakesUnderTheUsersNames) {
  Error error = producer({{"message.send.max.retries", "many"},
                          {"message.timeuot.ms", "1"},
                          {"linger.ms", "1"},
                          {"queue.buffering.max.ms", "2"},
                          {"enable.ssl.certificate.verification", "false"},
                          {"security.protocol", "sasl_ssl"},
                          {"sasl.mechanisms", "GSSAPI"},
                          {"sasl.password", "x"},
                          {"ssl.ca.pem", "x"},
                          {"ssl.key.location", "x"}})
                    .error();
  for (const char* text : {"7 errors", "for message.send.max.retries", "mean \"message.timeout.ms", "one setting",
                           "always verified", "Kerberos", "ssl.ca.pem: ", "ssl.certificate.location must"}) {
    EXPECT_THAT(error.message(), HasSubstr(text));
  }
}

}  // namespace
}  // namespace pelton::client::detail::librdkafka_test
