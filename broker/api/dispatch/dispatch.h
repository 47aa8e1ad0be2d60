// Dispatch: the table of what this broker can do, one row an API. A newcomer's index of handlers/.
//
// Rows hold the versions that are advertised and the handler. Each handler does its own authorization.
// A handler runs on the connection's shard first; it may answer at once, hop, or keep the request.
#pragma once

#include <cstdint>

#include "broker/network/net/api_handler.h"

namespace pelton::broker {

// controller: only what is answered on the controller's listeners.
const ApiHandler* find_handler(const BrokerConfig& config, int16_t key, bool controller = false);

}  // namespace pelton::broker
