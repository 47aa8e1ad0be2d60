// Decides whether a single node's TLS listener advertises its host name instead of its IP address.
#pragma once

#include <string>

#include "broker/core/config/broker_config.h"
#include "reactor/tls/tls_objects.h"

namespace pelton::broker {

// Returns the host name that `listeners` gives the listener if `certificate` covers that name but not its address,
// because clients would reject the address. Otherwise, or if the listener has an advertised host, the result is empty.
std::string advertised_name(const BrokerConfig& config, const ListenerConfig& listener, X509* certificate);

}  // namespace pelton::broker
