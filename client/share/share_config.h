// The share consumer's settings, with the property names and defaults of Apache Kafka's Java share consumer.
#pragma once

#include "client/consumer/consumer_config.h"
#include "pelton/consumer.h"
#include "pelton/error.h"
#include "pelton/properties.h"

namespace pelton::client::detail {

struct ShareConfig : ConsumerConfig {
  bool explicit_acknowledgement = false;  // share.acknowledgement.mode
  bool record_limit = false;              // share.acquire.mode
};

Expected<ShareConfig> read_share_config(const Properties& properties, ConsumerOptions options);

}  // namespace pelton::client::detail
