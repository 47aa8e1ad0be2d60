// Rejects a configuration that describes one node of a larger cluster but lacks process.roles=broker. Pelton would
// otherwise format a cluster of its own, or serve a part of the data as if it were the whole.
// The check is pure: it looks up no host name.
#pragma once

#include "broker/core/config/broker_config.h"
#include "broker/core/config/settings.h"

namespace pelton::broker {

// `config` must already have its node id and its listeners. Invalid values are skipped, because the rule of each key
// reports them.
void check_single_node(const Settings& settings, const BrokerConfig& config, ConfigFindings& findings);

}  // namespace pelton::broker
