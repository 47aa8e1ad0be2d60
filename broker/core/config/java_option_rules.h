// Decides what becomes of each JVM option: it is supported, refused, ignored with a warning, or of no concern.
#pragma once

#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/java_options.h"

namespace pelton::broker {

// Fills config.layers.java. An unsupported option is an error if ignoring it would admit a peer that Apache Kafka
// rejects, and any other that concerns security gets a notice. No message contains an option's value. The listeners of
// `config` must be set.
void apply_java_options(const std::vector<JavaOption>& options, BrokerConfig& config, ConfigFindings& findings);

}  // namespace pelton::broker
