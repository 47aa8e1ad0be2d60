#include "broker/core/config/listeners.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include <arpa/inet.h>
#include <fmt/format.h>
#include <unistd.h>

#include "broker/core/common/ascii.h"
#include "broker/core/config/cluster_member.h"
#include "broker/core/config/config_fault.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/keys.h"
#include "reactor/base/java_values.h"

namespace pelton::broker {
namespace {

bool is_address(const std::string& host) {
  unsigned char address[sizeof(in6_addr)];
  return inet_pton(AF_INET, host.c_str(), address) == 1 || inet_pton(AF_INET6, host.c_str(), address) == 1;
}

Result<Endpoint, std::string> parse_endpoint(const std::string& text) {
  auto parts = split_host_and_port(text);
  if (!parts || parts->scheme.empty()) return fail(fmt::format("\"{}\" is not NAME://host:port", text));
  Endpoint endpoint;
  endpoint.name = ascii_uppercase(parts->scheme);
  if (!has_host_characters(parts->host)) {
    return fail(fmt::format("\"{}\": the host must be an address, a name or empty", text));
  }
  if (!parts->port) return fail(fmt::format("\"{}\": the port must be a number from 0 to 65535", text));
  if (!parts->bracketed && parts->host.contains(':')) {
    return fail(fmt::format("\"{}\": an IPv6 address must be in brackets: {}://[{}]:{}", text,
                            endpoint.name, parts->host, *parts->port));
  }
  endpoint.host = parts->host;
  endpoint.port = *parts->port;
  return endpoint;
}

// Names stay: the process looks them up.
std::string bind_host(const std::string& host) {
  if (host == "::") return {};  // 0.0.0.0 is kept: IPv4 only, as it says
  return host == "localhost" ? "127.0.0.1" : host;
}

bool is_loopback(std::string_view host) {
  return host == "localhost" || host == "::1" || host.starts_with("127.");
}

Result<void, std::string> check_distinct(const std::vector<Endpoint>& endpoints,
                                         std::string_view key, bool addresses) {
  for (size_t i = 0; i < endpoints.size(); ++i) {
    for (size_t j = 0; j < i; ++j) {
      const Endpoint &a = endpoints[i], &b = endpoints[j];
      if (a.name == b.name) return fail(fmt::format("{}: {} is listed twice", key, a.name));
      if (addresses && a.port != 0 && a.port == b.port && a.host == b.host) {
        return fail(fmt::format("{}: {} and {} have the same address and port", key, b.name, a.name));
      }
    }
  }
  return {};
}

Result<std::vector<Endpoint>, std::string> endpoints_of(std::string_view key, std::string_view text) {
  auto endpoints = parse_endpoints(text);
  if (!endpoints) return fail(fmt::format("{}: {}", key, endpoints.error()));
  return endpoints;
}

std::string text_of(const Endpoint& endpoint) {
  return fmt::format("{}://{}:{}", endpoint.name, endpoint.host, endpoint.port);
}

Result<void, std::string> check_advertised(const Endpoint& endpoint) {
  auto wrong = [&](std::string_view why) {
    return fail(fmt::format("advertised.listeners: {}: {}", text_of(endpoint), why));
  };
  if (endpoint.host == "0.0.0.0" || endpoint.host == "::") {
    return wrong("clients cannot connect to that address; omit advertised.listeners to advertise the address that each "
                 "client connected to");
  }
  if (endpoint.port == 0) return wrong("clients cannot connect to port 0");
  return {};
}

// A loopback address for clients that may come from elsewhere is the most frequent mistake of all.
void warn_of_loopback(const ListenerConfig& listener, std::vector<std::string>& notices) {
  if (!is_loopback(listener.advertised_host) || is_loopback(listener.bind.host)) return;
  notices.push_back(fmt::format(
      "advertised.listeners: {}://{}:{}: this is a loopback address, so clients on other machines would connect to "
      "themselves; omit advertised.listeners to advertise the address that each client connected to",
      listener.name, listener.advertised_host, listener.advertised_port));
}

Result<void, std::string> advertise(Listeners& listeners, const std::vector<Endpoint>& advertised) {
  for (const Endpoint& endpoint : advertised) {
    if (auto sound = check_advertised(endpoint); !sound) return sound;
    bool known = false;
    for (auto* group : {&listeners.of_clients, &listeners.of_controllers}) {
      auto found = std::ranges::find(*group, endpoint.name, &ListenerConfig::name);
      if (found == group->end()) continue;
      known = true;
      found->advertised_host = endpoint.host;
      found->advertised_port = endpoint.port;
    }
    if (!known) {
      return fail(fmt::format("advertised.listeners: {} is not among the listeners", endpoint.name));
    }
  }
  return {};
}

// Other brokers hand out a cluster member's addresses, so these cannot depend on what a client connected to.
void advertise_fixed_host(ListenerConfig& listener, const std::string& written, std::vector<std::string>& notices) {
  if (is_loopback(listener.advertised_host) && !is_loopback(listener.bind.host)) {
    notices.push_back(fmt::format("advertised.listeners: {} has a loopback address, which clients and brokers on other "
                                  "machines cannot reach",
                                  listener.name));
  }
  if (!listener.advertised_host.empty()) return;
  listener.advertised_host = written;
  if (!written.empty() && written != "0.0.0.0" && written != "::") return;
  char name[256] = {};
  listener.advertised_host = gethostname(name, sizeof name - 1) == 0 ? name : "localhost";
  notices.push_back(fmt::format("advertised.listeners names no host for {}, so the broker registers the host name {}",
                                listener.name, listener.advertised_host));
}

}  // namespace

Result<std::vector<Endpoint>, std::string> parse_endpoints(std::string_view text) {
  std::vector<Endpoint> endpoints;
  for (const std::string& part : split_list(text)) {
    auto endpoint = parse_endpoint(part);
    if (!endpoint) return fail(endpoint.error());
    endpoints.push_back(std::move(*endpoint));
  }
  return endpoints;
}

bool may_meet(const SocketAddress& a, const SocketAddress& b) {
  return a.host == b.host || a.host.empty() || b.host.empty() || a.host == "0.0.0.0" || b.host == "0.0.0.0";
}

Result<SocketAddress, std::string> parse_bind_address(std::string_view text) {
  auto endpoint = parse_endpoint(fmt::format("HTTP://{}", text));
  if (!endpoint) return fail("address:port is expected, for example 127.0.0.1:9404 or [::1]:9404");
  std::string host = endpoint->host == "localhost" ? "127.0.0.1" : endpoint->host;
  if (host == "::") host.clear();
  if (!host.empty() && !is_address(host)) {
    return fail(fmt::format("{} is not an IP address, localhost or empty (every address)", host));
  }
  return SocketAddress{.host = host, .port = endpoint->port};
}

Result<std::map<std::string, std::string>, std::string> parse_protocol_map(std::string_view text) {
  std::map<std::string, std::string> protocols;
  for (const std::string& part : split_list(text)) {
    if (part.empty()) continue;
    size_t colon = part.rfind(':');
    if (colon == std::string::npos || colon == 0) {
      return fail(fmt::format("listener.security.protocol.map: \"{}\" is not NAME:PROTOCOL", part));
    }
    std::string protocol = ascii_uppercase(trimmed(std::string_view(part).substr(colon + 1)));
    if (protocol != "PLAINTEXT" && protocol != "SSL" && protocol != "SASL_PLAINTEXT" &&
        protocol != "SASL_SSL") {
      return fail(fmt::format("listener.security.protocol.map: {}: no such protocol", protocol));
    }
    protocols[ascii_uppercase(trimmed(std::string_view(part).substr(0, colon)))] = protocol;
  }
  return protocols;
}

Result<Listeners, std::string> make_listeners(const ConfigTexts& files, const ConfigTexts& dynamic,
                                              std::vector<std::string>& notices) {
  auto text = [&](std::string_view key) -> std::string_view {
    for (const ConfigTexts* layer : {&dynamic, &files})
      if (auto found = layer->find(key); found != layer->end()) return found->second;
    return find_broker_key(key)->default_value.value_or("");
  };
  bool has_protocols = dynamic.contains(kProtocolMapKey) || files.contains(kProtocolMapKey);
  auto endpoints = endpoints_of(kListenersKey, text(kListenersKey));
  if (!endpoints) return fail(endpoints.error());
  auto advertised = endpoints_of("advertised.listeners", text("advertised.listeners"));
  if (!advertised) return fail(advertised.error());
  auto protocols = parse_protocol_map(text(kProtocolMapKey));
  if (!protocols) return fail(protocols.error());
  if (auto sound = check_distinct(*endpoints, "listeners", true); !sound) return fail(sound.error());
  if (auto sound = check_distinct(*advertised, "advertised.listeners", false); !sound) {
    return fail(sound.error());
  }
  std::vector<std::string> controllers;
  for (const std::string& name : split_list(text("controller.listener.names"))) {
    controllers.push_back(ascii_uppercase(name));
  }

  Listeners listeners;
  for (const Endpoint& endpoint : *endpoints) {
    bool controller = std::ranges::count(controllers, endpoint.name) > 0;
    // As Apache Kafka: a controller's listener is PLAINTEXT where nobody says anything of protocols.
    if (controller && !has_protocols) protocols->try_emplace(endpoint.name, "PLAINTEXT");
    auto protocol = protocols->find(endpoint.name);
    if (protocol == protocols->end()) {
      return fail(fmt::format("listeners: {} has no entry in listener.security.protocol.map", endpoint.name));
    }
    auto& group = controller ? listeners.of_controllers : listeners.of_clients;
    group.push_back({.name = endpoint.name,
                     .bind = {bind_host(endpoint.host), endpoint.port},
                     .tls = protocol->second.ends_with("SSL"),
                     .sasl = protocol->second.starts_with("SASL_")});
  }
  if (listeners.of_clients.empty())
    return fail("listeners: no client listener is configured; add one that is not in controller.listener.names");
  if (auto done = advertise(listeners, *advertised); !done) return fail(done.error());
  for (ListenerConfig& listener : listeners.of_clients) {
    if (is_broker_only(text(kRolesKey))) {
      advertise_fixed_host(listener, std::ranges::find(*endpoints, listener.name, &Endpoint::name)->host, notices);
    } else {
      warn_of_loopback(listener, notices);
    }
  }
  return listeners;
}

}  // namespace pelton::broker
