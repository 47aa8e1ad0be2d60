#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <string>
#include <utility>

#include "client/config/sasl_config.h"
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
                          {"partitioner", "consistent_random"},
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
                          {"isolation.level", "read_committed"},
                          {"allow.auto.create.topics", "false"},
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
  }
}

TEST_F(LibrdkafkaProperties, ZeroMeansNeverAmongLibrdkafkasNames) {
  auto config = consumer({{"connections.max.idle.ms", "0"}, {"auto.commit.interval.ms", "0"}, {"debug", ""}});
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_EQ(config->client.connections_max_idle_ms, -1);
  EXPECT_EQ(config->auto_commit_interval_ms, INT32_MAX);
}

TEST_F(LibrdkafkaProperties, AZeroThatAReleaseAcceptedKeepsItsMeaning) {
  auto config =
      consumer({{"connections.max.idle.ms", "0"}, {"auto.commit.interval.ms", "0"}, {"sasl.mechanisms", "PLAIN"}});
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_EQ(config->client.connections_max_idle_ms, 0);
  EXPECT_EQ(config->auto_commit_interval_ms, 0);
  EXPECT_THAT(logged_, HasSubstr("\"never\" in librdkafka"));
}

TEST_F(LibrdkafkaProperties, ALoadedBackslashLeavesAHintForTheLogin) {
  const std::string path = testing::TempDir() + "backslash-" + std::to_string(getpid());
  std::ofstream(path) << R"(sasl.password=hunter\x2)";
  auto properties = Properties::load(path);
  EXPECT_EQ(std::remove(path.c_str()), 0);
  ASSERT_TRUE(properties);
  EXPECT_EQ(properties->entries(), (Properties::Map{{"sasl.password", "hunterx2"}}));
  properties->set("security.protocol", "SASL_PLAINTEXT").set("sasl.mechanism", "PLAIN").set("sasl.username", "ann");
  EXPECT_THAT(producer(*properties)->client.sasl->backslash_hint, HasSubstr("backslash twice"));
  EXPECT_EQ(producer(properties->set("sasl.password", "other"))->client.sasl->backslash_hint, "");
}

TEST_F(LibrdkafkaProperties, ChangedDefaultsStayAndAreNamed) {
  for (const Properties& sign : {Properties{{"sasl.mechanisms", "PLAIN"}}, Properties{{"message.max.bytes", "1000"}},
                                 Properties{{"auto.offset.reset", "SMALLEST"}}}) {
    EXPECT_EQ(producer(sign)->key_rule, produce::KeyRule::kMurmur2Random);
    EXPECT_THAT(std::exchange(logged_, ""), HasSubstr("Add partitioner=consistent_random"));
    EXPECT_FALSE(consumer(sign)->read_committed);
    EXPECT_THAT(logged_, HasSubstr("Add allow.auto.create.topics=false"));
    EXPECT_THAT(std::exchange(logged_, ""), HasSubstr("Add isolation.level=read_committed"));
  }
  EXPECT_TRUE(producer({{"acks", "all"}}));
  EXPECT_TRUE(producer({{"message.max.bytes", "1000"}, {"partitioner", "murmur2_random"}}));
  EXPECT_EQ(logged_, "");
}

TEST_F(LibrdkafkaProperties, AnEmptyStringIsNotSet) {
  Properties properties{{"group.id", "g"}};
  for (const char* name :
       {"group.instance.id", "group.remote.assignor", "partition.assignment.strategy", "sasl.username", "sasl.password",
        "transactional.id", "metadata.broker.list", "group.protocol.type"}) {
    properties.set(name, "");
  }
  auto config = consumer(properties);
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_FALSE(config->group.error || config->group.classic.error || config->group.instance_id);
  EXPECT_TRUE(producer(properties));
  EXPECT_TRUE(consumer(properties.set("group.id", "").set("enable.auto.commit", "true")));
}

TEST_F(LibrdkafkaProperties, AnEmptyValueNeverWeakensAGuaranteeSilently) {
  for (const char* name : {"security.protocol", "enable.ssl.certificate.verification", "acks", "enable.idempotence"}) {
    EXPECT_THAT(producer({{name, ""}}).error().message(), HasSubstr(name));
  }
  Properties tls{{"security.protocol", "ssl"}, {"ssl.endpoint.identification.algorithm", ""}};
  EXPECT_FALSE(producer(tls)->client.verify_host_name);
  EXPECT_EQ(logged_, "");
  EXPECT_FALSE(producer(tls.set("ssl.ca.location", ""))->client.verify_host_name);
  EXPECT_THAT(logged_, HasSubstr("turns off the host name check"));
}

TEST_F(LibrdkafkaProperties, RareValuesKeepTheirMeaning) {
  auto config = producer({{"max.in.flight.requests.per.connection", "1000000"},
                          {"receive.message.max.bytes", "1000"},
                          {"message.timeout.ms", "1"},
                          {"acks", "all"},
                          {"request.required.acks", "-1"},
                          {"compression.codec", "lz4"},
                          {"topic.compression.codec", "inherit"},
                          {"topic.queuing.strategy", "FIFO"},
                          {"retries", "0x10"},
                          {"enable.gapless.guarantee", "F"}});
  ASSERT_TRUE(config) << config.error().message();
  EXPECT_TRUE(config->idempotent);
  EXPECT_EQ(config->client.max_in_flight, 5);
  EXPECT_EQ(config->codec, proto::Codec::kLz4);
  EXPECT_EQ(config->retries, 16);
}

TEST_F(LibrdkafkaProperties, TheLargestMessageRaisesTheConsumersLimits) {
  auto config = consumer({{"message.max.bytes", "200000000"}});
  EXPECT_GT(config->client.max_response_bytes, 200'000'000);
  EXPECT_EQ(config->max_decompressed_bytes, 200'000'000U);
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
