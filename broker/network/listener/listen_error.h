// The message for an address that the broker cannot listen on.
#pragma once

#include <string>
#include <string_view>

#include "reactor/base/result.h"
#include "reactor/core/io.h"

namespace pelton::broker {

// Both messages name the cause, and the remedy if there is a usual one.
std::string listener_error(const SocketAddress& address, std::string_view listener, SysError error);
std::string metrics_listener_error(const SocketAddress& address, SysError error);

}  // namespace pelton::broker
