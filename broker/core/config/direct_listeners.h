// Direct listeners: pelton.direct.listeners and pelton.direct.first.broker.id. On such a listener every shard is a
// broker of its own: with a port, the listener's and those that follow it, and an id, which nothing persists.
#pragma once

#include <string>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "reactor/base/result.h"

namespace pelton::broker {

// Gives the listeners that are named their first broker id. The error is one sentence that names the key.
Result<void, std::string> mark_direct_listeners(const std::string& names, int32_t first_broker_id,
                                                std::vector<ListenerConfig>& of_clients);

// What depends on the number of shards, which config.shards says by now: ids and ports that all exist and are
// nobody else's. The error as above.
Result<void, std::string> check_direct_listeners(const BrokerConfig& config);

}  // namespace pelton::broker
