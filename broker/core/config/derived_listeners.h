// Derives the listeners from advertised.listeners if `listeners` is not set, as the apache/kafka image does.
// It reads the addresses of the network interfaces, and resolves no names.
#pragma once

#include <optional>
#include <string>

#include "broker/core/config/settings.h"
#include "reactor/core/io.h"

namespace pelton::broker {

// If a name other than PLAINTEXT is advertised, this adds the setting `listeners`. Otherwise the default listener
// stays, because a port mapping may lead to it. The result is then a second address for it, if the advertised port is
// not the default one and comes from the environment, which is the only source that the image derives listeners from.
std::optional<SocketAddress> derive_listeners(Settings& settings, ConfigFindings& findings);

// Returns whether `host` is a numeric address that is a loopback address or belongs to a network interface.
bool is_own_address(const std::string& host);

}  // namespace pelton::broker
