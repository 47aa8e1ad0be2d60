// The producer's settings, read from Kafka's property names and checked against each other.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "client/config/client_config.h"
#include "pelton/error.h"
#include "pelton/properties.h"
#include "proto/compression/compression.h"

namespace pelton::client::detail::produce {

// A broker remembers this many batches of each producer and partition, and recognizes duplicates only among them.
inline constexpr int32_t kMaxUnacknowledgedBatches = 5;

// The values of the property `partitioner`, which are librdkafka's. The first is the rule of the Java producer.
enum class KeyRule { kMurmur2Random, kMurmur2, kConsistentRandom, kConsistent, kFnv1aRandom, kFnv1a, kRandom };

struct ProducerConfig {
  ClientConfig client;

  int16_t acks = -1;
  bool idempotent = true;
  int32_t retries = INT32_MAX;
  int64_t linger_ms = 5;
  int64_t delivery_timeout_ms = 120'000;
  int64_t max_block_ms = 60'000;
  int64_t metadata_max_idle_ms = 300'000;

  std::string transactional_id;  // It is empty for a producer without transactions.
  int32_t transaction_timeout_ms = 60'000;

  size_t batch_bytes = 16'384;  // It is at most buffer_bytes and max_request_bytes.
  size_t buffer_bytes = 33'554'432;
  bool record_may_exceed_buffer = false;  // Only an explicit buffer.memory limits the size of a record.
  size_t max_request_bytes = 1'048'576;
  proto::Codec codec = proto::Codec::kNone;
  proto::CompressionLevels levels;

  KeyRule key_rule = KeyRule::kMurmur2Random;
  bool adaptive_partitioning = true;
  int64_t availability_timeout_ms = 0;

  int64_t metrics_window_ms = 30'000;
  size_t metrics_samples = 2;
};

Expected<ProducerConfig> read_producer_config(const Properties& properties, LogSink log,
                                              TokenCallback token_callback = {});

}  // namespace pelton::client::detail::produce
