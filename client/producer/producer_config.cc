#include "client/producer/producer_config.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "client/config/librdkafka_properties.h"
#include "client/config/property_reader.h"

namespace pelton::client::detail::produce {
namespace {

void read_java_classes(PropertyReader& reader) {
  for (std::string_view name : {"key.serializer", "value.serializer"}) {
    std::string value = reader.text(name);
    if (value.empty() || value == "org.apache.kafka.common.serialization.StringSerializer" ||
        value == "org.apache.kafka.common.serialization.ByteArraySerializer") {
      continue;
    }
    reader.refuse(name, "Java classes cannot be loaded; pass a serializer to TypedProducer in pelton/serializer.h");
  }
  if (!reader.text("partitioner.class").empty()) {
    reader.refuse("partitioner.class", "Java classes cannot be loaded; set ProducerOptions::partitioner");
  }
  if (!reader.text("interceptor.classes").empty()) {
    reader.refuse("interceptor.classes", "Java classes cannot be loaded; set ProducerOptions::interceptors");
  }
}

KeyRule read_key_rule(PropertyReader& reader) {
  auto rule = static_cast<KeyRule>(reader.choice(
      "partitioner",
      {"murmur2_random", "murmur2", "consistent_random", "consistent", "fnv1a_random", "fnv1a", "random"}, 0));
  if (!reader.flag("partitioner.ignore.keys", false)) return rule;
  if (reader.is_set("partitioner") && rule != KeyRule::kRandom) {
    reader.fail("partitioner.ignore.keys=true contradicts a partitioner other than random");
  }
  return KeyRule::kRandom;
}

void read_compression(PropertyReader& reader, ProducerConfig& config) {
  config.codec =
      static_cast<proto::Codec>(reader.choice("compression.type", {"none", "gzip", "snappy", "lz4", "zstd"}, 0));
  proto::CompressionLevels& levels = config.levels;
  levels.gzip = static_cast<int32_t>(reader.number("compression.gzip.level", levels.gzip, -1, 9));
  if (levels.gzip == 0) reader.fail("compression.gzip.level must be between 1 and 9, or -1 for the default");
  levels.lz4 = static_cast<int32_t>(reader.number("compression.lz4.level", levels.lz4, 1, 17));
  levels.zstd = static_cast<int32_t>(reader.number("compression.zstd.level", levels.zstd, -131'072, 22));
}

// As in Kafka, a conflicting setting turns the default off, but contradicts an explicit enable.idempotence=true.
void read_idempotence(PropertyReader& reader, ProducerConfig& config) {
  config.idempotent = reader.flag("enable.idempotence", true);
  if (!config.idempotent) return;
  if (config.retries == 0 || config.acks != -1) {
    std::string need = config.retries == 0 ? "retries above 0" : "acks=all";
    if (reader.is_set("enable.idempotence")) reader.fail("enable.idempotence=true requires " + need);
    config.client.log(LogLevel::kInfo, "Idempotence is disabled because it requires " + need);
    config.idempotent = false;
  } else if (config.client.max_in_flight > kMaxUnacknowledgedBatches) {
    if (reader.is_set("enable.idempotence")) {
      reader.fail("max.in.flight.requests.per.connection must be at most 5 with enable.idempotence=true");
    }
    // The value is only an upper limit, and librdkafka's default is 1000000.
    config.client.max_in_flight = kMaxUnacknowledgedBatches;
  }
}

void read_transactions(PropertyReader& reader, ProducerConfig& config) {
  if (!reader.is_set("transactional.id")) return reader.ignore({"transaction.timeout.ms"});
  config.transactional_id = reader.text("transactional.id");
  config.transaction_timeout_ms =
      static_cast<int32_t>(reader.number("transaction.timeout.ms", config.transaction_timeout_ms, 1));
  if (config.transactional_id.empty() || config.transactional_id.size() > INT16_MAX) {
    reader.fail("transactional.id must have between 1 and 32767 bytes");
  }
  if (!config.idempotent) reader.fail("transactional.id requires idempotence, and so acks=all and retries above 0");
}

void read_delivery_timeout(PropertyReader& reader, ProducerConfig& config) {
  config.delivery_timeout_ms = reader.number("delivery.timeout.ms", config.delivery_timeout_ms);
  int64_t needed = std::min<int64_t>(config.linger_ms + config.client.request_timeout_ms, INT32_MAX);
  if (config.delivery_timeout_ms >= needed) return;
  std::string sum = "linger.ms + request.timeout.ms (" + std::to_string(needed) + ")";
  if (reader.is_set("delivery.timeout.ms")) {
    reader.fail("delivery.timeout.ms must be at least " + sum);
  } else {
    config.client.log(LogLevel::kWarn, "delivery.timeout.ms is raised to " + sum);
    config.delivery_timeout_ms = needed;
  }
}

}  // namespace

Expected<ProducerConfig> read_producer_config(const Properties& properties, LogSink log, TokenCallback token_callback) {
  PropertyReader reader(properties);
  ProducerConfig config;
  config.client = read_client_config(reader, "producer", std::move(log), std::move(token_callback));
  // Kafka allows any long here. Longer times than 24 days are shortened, so that deadlines cannot overflow.
  auto duration = [&](std::string_view name, int64_t fallback, int64_t min = 0) {
    return std::min<int64_t>(reader.number(name, fallback, min, INT64_MAX), INT32_MAX);
  };
  auto size = [&](std::string_view name, size_t fallback, int64_t max = INT32_MAX) {
    return static_cast<size_t>(reader.number(name, static_cast<int64_t>(fallback), 0, max));
  };

  constexpr int16_t kAcks[] = {-1, -1, 0, 1};
  config.acks = kAcks[reader.choice("acks", {"all", "-1", "0", "1"}, 0)];
  config.retries = static_cast<int32_t>(reader.number("retries", config.retries));
  config.client.max_in_flight = static_cast<int32_t>(reader.number("max.in.flight.requests.per.connection", 5, 1));
  config.linger_ms = duration("linger.ms", config.linger_ms);
  config.max_block_ms = duration("max.block.ms", config.max_block_ms);
  config.metadata_max_idle_ms = duration("metadata.max.idle.ms", config.metadata_max_idle_ms, 5000);
  config.buffer_bytes = size("buffer.memory", config.buffer_bytes, INT64_MAX);
  config.record_may_exceed_buffer = !reader.is_set("buffer.memory");
  // The margin keeps the length of a request within 32 bits.
  config.max_request_bytes = std::min<size_t>(size("max.request.size", config.max_request_bytes), 2'000'000'000);
  config.batch_bytes =
      std::min({size("batch.size", config.batch_bytes), config.buffer_bytes, config.max_request_bytes});
  config.key_rule = read_key_rule(reader);
  config.adaptive_partitioning = reader.flag("partitioner.adaptive.partitioning.enable", true);
  config.availability_timeout_ms = duration("partitioner.availability.timeout.ms", 0);
  config.metrics_window_ms = std::max<int64_t>(duration("metrics.sample.window.ms", config.metrics_window_ms), 1);
  config.metrics_samples = static_cast<size_t>(reader.number("metrics.num.samples", 2, 1, 1000));
  read_compression(reader, config);
  read_idempotence(reader, config);
  read_delivery_timeout(reader, config);
  read_transactions(reader, config);
  read_java_classes(reader);

  for (std::string_view name : {"transaction.two.phase.commit.enable", "partitioner.rack.aware"}) {
    if (reader.flag(name, false)) reader.refuse(name, "only the value false is supported");
  }
  if (Error error = reader.finish()) return error;
  warn_of_librdkafka_defaults(reader, true);
  return config;
}

}  // namespace pelton::client::detail::produce
