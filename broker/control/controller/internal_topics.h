// Topics that the broker makes for itself when they are first needed.
#pragma once

#include <optional>
#include <string_view>

#include "broker/control/controller/topic_changes.h"
#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/well_known.h"

namespace pelton::broker {

// Returns the settings of an internal topic, or nothing if the broker creates no topic of this name.
std::optional<NewTopic> internal_topic(std::string_view name, const BrokerConfig& config);

}  // namespace pelton::broker
