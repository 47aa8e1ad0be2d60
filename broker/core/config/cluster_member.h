// Reads and checks the configuration of a broker that joins a KRaft cluster. It looks up no host name.
#pragma once

#include <string_view>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/settings.h"

namespace pelton::broker {

inline constexpr std::string_view kRolesKey = "process.roles";
inline constexpr std::string_view kRackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

// Returns whether this value of process.roles names the broker role alone.
bool is_broker_only(std::string_view roles);

// Fills in the controllers and their listener. `config` must already have its values, node id and listeners. Invalid
// values are skipped, because the rule of each key reports them.
void configure_cluster_member(const Settings& settings, BrokerConfig& config, ConfigFindings& findings);

}  // namespace pelton::broker
