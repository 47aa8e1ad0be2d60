#include <gtest/gtest.h>

#include <limits>
#include <string>
#include <utility>

#include "client/producer/producer_config.h"
#include "pelton/serializer.h"

namespace pelton::client::detail::produce::config_test {
namespace {

Expected<ProducerConfig> read(Properties properties) {
  return read_producer_config(properties.set("bootstrap.servers", "127.0.0.1:9092"), {});
}

void expect_refused(Properties properties, const std::string& text) {
  Error error = read(std::move(properties)).error();
  EXPECT_EQ(error.code(), ErrorCode::kInvalidProperty) << text;
  EXPECT_NE(error.message().find(text), std::string::npos) << error.message();
}

TEST(ProducerConfig, HasTheDefaultsOfTheJavaProducer) {
  ProducerConfig config = *read({});
  EXPECT_EQ(config.acks, -1);
  EXPECT_TRUE(config.idempotent);
  EXPECT_EQ(config.retries, INT32_MAX);
  EXPECT_EQ(config.linger_ms, 5);
  EXPECT_EQ(config.batch_bytes, 16384U);
  EXPECT_EQ(config.buffer_bytes, 33554432U);
  EXPECT_EQ(config.max_request_bytes, 1048576U);
  EXPECT_EQ(config.max_block_ms, 60000);
  EXPECT_EQ(config.delivery_timeout_ms, 120000);
  EXPECT_EQ(config.client.max_in_flight, 5);
}

TEST(ProducerConfig, AConflictDisablesDefaultIdempotenceAndContradictsExplicitIdempotence) {
  EXPECT_FALSE(read({{"acks", "1"}})->idempotent);
  EXPECT_FALSE(read({{"retries", "0"}})->idempotent);
  expect_refused({{"acks", "1"}, {"enable.idempotence", "true"}}, "acks=all");
  expect_refused({{"retries", "0"}, {"enable.idempotence", "true"}}, "retries");
  expect_refused({{"max.in.flight.requests.per.connection", "6"}, {"enable.idempotence", "true"}}, "at most 5");
  EXPECT_TRUE(read({{"max.in.flight.requests.per.connection", "6"}, {"enable.idempotence", "false"}}));
}

TEST(ProducerConfig, TheDeliveryTimeoutCoversLingeringAndOneRequest) {
  EXPECT_EQ(read({{"linger.ms", "100000"}})->delivery_timeout_ms, 130000);
  EXPECT_TRUE(read({{"linger.ms", "60000"}, {"delivery.timeout.ms", "90000"}}));
  EXPECT_EQ(read({{"linger.ms", "60000"}, {"delivery.timeout.ms", "89999"}})->client.request_timeout_ms, 29999);
  expect_refused({{"linger.ms", "60000"}, {"delivery.timeout.ms", "60000"}}, "90000");
  EXPECT_EQ(read({{"linger.ms", "9223372036854775807"}})->delivery_timeout_ms, INT32_MAX);
}

TEST(ProducerConfig, IgnoringKeysContradictsAPartitionerThatHashesThem) {
  EXPECT_EQ(read({{"partitioner.ignore.keys", "true"}})->key_rule, KeyRule::kRandom);
  expect_refused({{"partitioner.ignore.keys", "true"}, {"partitioner", "fnv1a"}}, "contradicts");
  expect_refused({{"partitioner", "crc32"}}, "consistent_random");
}

TEST(ProducerConfig, ReadsCodecsAndLevels) {
  ProducerConfig config = *read({{"compression.type", "zstd"}, {"compression.zstd.level", "-5"}});
  EXPECT_EQ(config.codec, proto::Codec::kZstd);
  EXPECT_EQ(config.levels.zstd, -5);
  expect_refused({{"compression.gzip.level", "0"}}, "compression.gzip.level");
  expect_refused({{"compression.lz4.level", "18"}}, "compression.lz4.level");
  expect_refused({{"compression.type", "brotli"}}, "compression.type");
}

TEST(ProducerConfig, ExplainsWhatItCannotDo) {
  EXPECT_TRUE(read({{"key.serializer", "org.apache.kafka.common.serialization.StringSerializer"},
                    {"value.serializer", "org.apache.kafka.common.serialization.ByteArraySerializer"},
                    {"interceptor.classes", ""}}));
  expect_refused({{"value.serializer", "com.example.Avro"}}, "TypedProducer");
  expect_refused({{"partitioner.class", "com.example.P"}}, "ProducerOptions::partitioner");
  expect_refused({{"interceptor.classes", "com.example.I"}}, "ProducerOptions::interceptors");
  expect_refused({{"transactional.id", std::string(32768, 'a')}}, "transactional.id");
  expect_refused({{"transactional.id", "a"}, {"acks", "1"}}, "idempotence");
  expect_refused({{"lingr.ms", "1"}}, "linger.ms");
}

template <class Function, class T>
std::string serialized(Function function, T value) {
  std::string out;
  EXPECT_FALSE(function("t", value, out));
  return out;
}

TEST(Serializers, WriteTheBytesOfTheJavaSerializers) {
  using namespace std::string_literals;
  EXPECT_EQ(serialized(StringSerializer(), "abc"), "abc");
  EXPECT_EQ(serialized(IntegerSerializer(), int16_t{-2}), "\xff\xfe");
  EXPECT_EQ(serialized(IntegerSerializer(), int32_t{258}), "\0\0\1\2"s);
  EXPECT_EQ(serialized(IntegerSerializer(), INT64_MIN), "\x80\0\0\0\0\0\0\0"s);
  EXPECT_EQ(serialized(DoubleSerializer(), -1.5), "\xbf\xf8\0\0\0\0\0\0"s);
  EXPECT_EQ(serialized(DoubleSerializer(), -std::numeric_limits<double>::quiet_NaN()), "\x7f\xf8\0\0\0\0\0\0"s);
}

}  // namespace
}  // namespace pelton::client::detail::produce::config_test
