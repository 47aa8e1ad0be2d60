// The addresses that the configuration names, before anything listens: host names are looked up, and ports tried, so
// that a start that cannot succeed has touched no data.
//
// Owner: main's thread, which may wait here: a broker that was just killed frees its ports a little later.
#pragma once

#include <string>

#include "broker/core/config/broker_config.h"
#include "reactor/base/result.h"

namespace pelton::broker {

// Replaces host names in `config` by addresses: of the listeners, of those for metrics, and of the hosts that have
// limits of connections of their own. Metrics that nobody asked for lose their listener when its port is taken: it may
// be another broker's. Errors: one sentence with the listener, the key, and what the system says.
Result<void, std::string> prepare_addresses(BrokerConfig& config);

}  // namespace pelton::broker
