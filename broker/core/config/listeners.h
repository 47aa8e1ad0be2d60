// Parsing of listeners, advertised.listeners and listener.security.protocol.map.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "reactor/base/result.h"

namespace pelton::broker {

inline constexpr std::string_view kListenersKey = "listeners";
inline constexpr std::string_view kProtocolMapKey = "listener.security.protocol.map";

struct Endpoint {
  std::string name;  // upper case
  std::string host;  // empty: every address
  uint16_t port = 0;
};

// "NAME://host:port,..."; IPv6 hosts stand in brackets. The error is the end of a sentence.
Result<std::vector<Endpoint>, std::string> parse_endpoints(std::string_view text);

// "NAME:PROTOCOL,...".
Result<std::map<std::string, std::string>, std::string> parse_protocol_map(std::string_view text);

// "address:port", "localhost:port" or ":port" (every address). The error is the end of a sentence.
Result<SocketAddress, std::string> parse_bind_address(std::string_view text);

// The hosts are the same, or one is every address.
bool may_meet(const SocketAddress& a, const SocketAddress& b);

struct Listeners {
  std::vector<ListenerConfig> of_clients;
  std::vector<ListenerConfig> of_controllers;
};

// All listeners, with their advertised addresses; a dynamic value takes the place of the files'. The error is one
// sentence that names the key. `notices`: sentences about addresses that clients will probably not reach.
Result<Listeners, std::string> make_listeners(const ConfigTexts& files, const ConfigTexts& dynamic,
                                              std::vector<std::string>& notices);

}  // namespace pelton::broker
