// The share consumer's settings, with the property names of Apache Kafka's Java share consumer.
#pragma once

#include <cstdint>

#include "client/consumer/consumer_config.h"
#include "pelton/consumer.h"
#include "pelton/error.h"
#include "pelton/properties.h"

namespace pelton::client::detail {

enum class AcquireMode : uint8_t {
  kBatchOptimized,
  kRecordLimit,
  kUnset,  // Each broker that supports a record limit gets a part of it, and at least 1 record.
};

struct ShareConfig : ConsumerConfig {
  bool explicit_acknowledgement = false;           // share.acknowledgement.mode
  AcquireMode acquire_mode = AcquireMode::kUnset;  // share.acquire.mode
};

Expected<ShareConfig> read_share_config(const Properties& properties, ConsumerOptions options);

}  // namespace pelton::client::detail
