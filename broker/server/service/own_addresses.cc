#include "broker/server/service/own_addresses.h"

#include <cerrno>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "broker/network/listener/listen_error.h"
#include "reactor/base/log.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::broker {
namespace {

constexpr auto kPortPatience = std::chrono::seconds(3);  // a killed broker's sockets go a little after it

// Waits for a port that a broker may just have been killed on, and says so. True: it had to wait.
Result<bool> wait_for_port(const SocketAddress& address, const std::string& name) {
  if (Status free = posix::check_free(address); free || free.error().code != EADDRINUSE) {
    if (!free) return std::unexpected(free.error());
    return false;
  }
  log_warn("{} is in use (listener {}); waiting up to {} s for it", address.to_string(), name,
           kPortPatience.count());
  if (Status free = posix::wait_free(address, kPortPatience); !free) return std::unexpected(free.error());
  return true;
}

// Every port of it.
Result<bool, std::string> wait_for_ports(const ListenerConfig& listener, int shards) {
  SocketAddress address = listener.bind;
  bool waited = false;
  for (int shard = 0; shard < (listener.direct() ? shards : 1); ++shard, ++address.port) {
    auto free = wait_for_port(address, listener.name);
    if (!free) return std::unexpected(listener_error(address, listener.name, free.error()));
    waited |= *free;
  }
  return waited;
}

// Looks the listeners' names up and tries their ports, before anything is touched. True: it had to wait.
Result<bool, std::string> prepare_listeners(BrokerConfig& config) {
  bool waited = false;
  for (auto* group : {&config.listeners, &config.controller_listeners}) {
    for (ListenerConfig& listener : *group) {
      auto address = posix::look_up(listener.bind.host);
      if (!address) {
        return std::unexpected(fmt::format("cannot listen on {} (listener {}): cannot resolve {}: {}",
                                           listener.bind.to_string(), listener.name, listener.bind.host,
                                           address.error()));
      }
      listener.bind.host = *address;
      auto free = wait_for_ports(listener, config.shards);
      if (!free) return free;
      waited |= *free;
    }
  }
  return waited;
}

// Looks host names of max.connections.per.ip.overrides up.
Result<void, std::string> prepare_address_limits(BrokerConfig& config) {
  AddressLimits looked_up;
  for (const auto& [host, count] : config.connection_limits.of_addresses) {
    auto address = posix::look_up(host);
    if (!address)
      return std::unexpected(fmt::format("max.connections.per.ip.overrides: cannot resolve {}: {}", host,
                                         address.error()));
    looked_up[*address] = count;
  }
  config.connection_limits.of_addresses = std::move(looked_up);
  return {};
}

// Tries the port for metrics, before anything is touched. One that nobody asked for may be another broker's: then
// this one has none. `waited`: it may be one's own, of before a kill.
Result<void, std::string> prepare_metrics(BrokerConfig& config, bool waited) {
  constexpr const char* kKey = "pelton.metrics.listener";
  if (!config.metrics_listener) return {};
  SocketAddress& address = *config.metrics_listener;
  auto host = posix::look_up(address.host);
  if (!host)
    return std::unexpected(fmt::format("{}={}: cannot resolve {}: {}", kKey, address.to_string(),
                                       address.host, host.error()));
  address.host = *host;
  Status free;
  if (config.metrics_listener_given) {
    auto there = wait_for_port(address, kKey);
    if (!there) free = std::unexpected(there.error());
  } else {
    free = posix::wait_free(address, waited ? kPortPatience : std::chrono::seconds(0));
  }
  if (free) return {};
  std::string why = metrics_listener_error(address, free.error());
  if (config.metrics_listener_given) return std::unexpected(why);
  log_warn("Metrics are not served: {}. Another broker on this machine may be using the port. An empty value "
           "disables the HTTP server",
           why);
  config.metrics_listener.reset();
  return {};
}

}  // namespace

Result<void, std::string> prepare_addresses(BrokerConfig& config) {
  auto waited = prepare_listeners(config);
  if (!waited) return std::unexpected(waited.error());
  if (auto prepared = prepare_address_limits(config); !prepared) return prepared;
  return prepare_metrics(config, *waited);
}

}  // namespace pelton::broker
