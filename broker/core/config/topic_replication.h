// Derives the replication settings of a topic from its configuration.
#pragma once

#include "broker/core/config/broker_config.h"

namespace pelton::broker {

// Skips overrides that are invalid. A single node always gets the defaults. Of the broker's dynamic configuration, the
// result depends only on cluster.min_insync_replicas.
TopicReplication topic_replication(const BrokerConfig& broker, const ConfigTexts& overrides);

}  // namespace pelton::broker
