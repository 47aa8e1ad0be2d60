// Listeners at run time: `listeners` and `listener.security.protocol.map` among the dynamic values of this broker.
//
// Listeners for clients come, go and move. Some stay as the files have them: those of controllers, direct and
// advertised ones, and the inter-broker listener (the first one when there is no such), so that whatever was persisted
// an operator gets in.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/listeners.h"
#include "reactor/base/result.h"

namespace pelton::broker {

// The two hold together, or not at all.
constexpr bool is_listeners_key(std::string_view key) { return key == kListenersKey || key == kProtocolMapKey; }

// The listeners for clients that `config` has with `dynamic` in place of its own dynamic values. Looks no name up: a
// host is an address, or a name that the files' listeners have. The error is one sentence that names the key.
Result<std::vector<ListenerConfig>, std::string> listeners_with(const BrokerConfig& config, const ConfigTexts& dynamic);

// Apache Kafka's rule: a listener keeps its protocol for as long as it is there.
Result<void, std::string> check_protocols_stay(const std::vector<ListenerConfig>& now,
                                               const std::vector<ListenerConfig>& next);

}  // namespace pelton::broker
