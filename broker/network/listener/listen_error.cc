#include "broker/network/listener/listen_error.h"

#include <fmt/format.h>

#include <cerrno>

#include "broker/core/config/listeners.h"

namespace pelton::broker {
namespace {

std::string listen_remedy(SysError error, std::string_view key) {
  switch (error.code) {
    case EADDRINUSE:
      return fmt::format("; stop the process that uses it, or change {}", key);
    case EADDRNOTAVAIL:
      return fmt::format("; set {} to an address of this machine", key);
    case EACCES:
      return fmt::format("; set {} to a port from 1024 on, or give the broker CAP_NET_BIND_SERVICE", key);
    default:
      return "";
  }
}

}  // namespace

std::string listener_error(const SocketAddress& address, std::string_view listener, SysError error) {
  return fmt::format("cannot listen on {} (listener {}): {}{}", address.to_string(), listener, to_string(error),
                     listen_remedy(error, kListenersKey));
}

std::string metrics_listener_error(const SocketAddress& address, SysError error) {
  return fmt::format("cannot listen on {} (pelton.metrics.listener): {}{}", address.to_string(), to_string(error),
                     listen_remedy(error, "pelton.metrics.listener"));
}

}  // namespace pelton::broker
