// The consumer's settings, with the property names and defaults of Apache Kafka's Java consumer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "client/config/client_config.h"
#include "client/consumer/group_config.h"
#include "pelton/error.h"
#include "pelton/properties.h"

namespace pelton::client::detail {

enum class OffsetReset : uint8_t { kEarliest, kLatest, kByDuration, kNone };

struct ConsumerConfig {
  ClientConfig client;
  int64_t api_timeout_ms = 60'000;

  std::string group_id;
  bool auto_commit = false;
  bool auto_store = true;
  int64_t auto_commit_interval_ms = 5000;
  OffsetReset offset_reset = OffsetReset::kLatest;
  int64_t reset_duration_ms = 0;

  GroupConfig group;

  int32_t fetch_min_bytes = 1;
  int32_t fetch_max_bytes = 52'428'800;
  int32_t fetch_max_wait_ms = 500;
  int32_t partition_fetch_bytes = 1'048'576;
  size_t prefetch_bytes = 4'194'304;

  size_t max_poll_records = 500;
  bool read_committed = false;
  bool check_crcs = true;
  bool partition_eof = false;
  size_t max_decompressed_bytes = 134'217'728;
};

// Reads the properties that the consumer and the share consumer have in common.
void read_common_consumer_config(PropertyReader& reader, ConsumerConfig& config, LogSink log,
                                 TokenCallback token_callback);
Expected<ConsumerConfig> read_consumer_config(const Properties& properties, LogSink log,
                                              TokenCallback token_callback = {});

}  // namespace pelton::client::detail
