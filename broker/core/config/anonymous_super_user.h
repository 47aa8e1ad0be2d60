// Detects a listener on which clients of other hosts are super users without authenticating.
#pragma once

#include <optional>
#include <string>

#include "broker/core/config/broker_config.h"

namespace pelton::broker {

// Returns a sentence for the operator, or nothing.
std::optional<std::string> anonymous_super_user_warning(const BrokerConfig& config, const ListenerConfig& listener);

}  // namespace pelton::broker
