#include "broker/core/config/derived_listeners.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <ifaddrs.h>
#include <netinet/in.h>

#include <memory>
#include <utility>
#include <vector>

#include "broker/core/config/keys.h"
#include "broker/core/config/listeners.h"

namespace pelton::broker {
namespace {

// The image listens on every address, which is safe only inside a container. A name or a foreign address does not
// reveal through which interface clients arrive, so only those get every address.
SocketAddress derived_address(const Endpoint& advertised) {
  if (advertised.host == "localhost") return {"127.0.0.1", advertised.port};
  return {is_own_address(advertised.host) ? advertised.host : "", advertised.port};
}

std::string derived_text(const Endpoint& advertised) {
  SocketAddress address = derived_address(advertised);
  std::string host = address.host.contains(':') ? "[" + address.host + "]" : address.host;
  return fmt::format("{}://{}:{}", advertised.name, host, address.port);
}

}  // namespace

std::optional<SocketAddress> derive_listeners(Settings& settings, ConfigFindings& findings) {
  const Setting* advertised = find_setting(settings, "advertised.listeners");
  const Setting* listeners = find_setting(settings, kListenersKey);
  if (advertised == nullptr || (listeners != nullptr && !listeners->value.empty())) return std::nullopt;
  auto endpoints = parse_endpoints(advertised->value);
  if (!endpoints || endpoints->empty()) return std::nullopt;

  Endpoint standard = parse_endpoints(*find_broker_key(kListenersKey)->default_value)->front();
  const Endpoint& first = endpoints->front();
  if (listeners == nullptr && endpoints->size() == 1 && first.name == standard.name) {
    if (first.port == standard.port || advertised->source != SettingSource::kEnvironment) return std::nullopt;
    return derived_address(first);
  }
  std::vector<std::string> parts;
  for (const Endpoint& endpoint : *endpoints) parts.push_back(derived_text(endpoint));
  Setting derived{.key = std::string(kListenersKey),
                  .value = fmt::format("{}", fmt::join(parts, ",")),
                  .place = "derived from " + advertised->place,
                  .source = advertised->source};
  findings.notices.push_back(
      fmt::format("{}: listeners is not set, so the broker uses listeners={}; set that key to "
                  "listen on other addresses",
                  advertised->place, derived.value));
  settings.insert_or_assign(std::string(kListenersKey), std::move(derived));
  return std::nullopt;
}

bool is_own_address(const std::string& host) {
  in_addr v4{};
  in6_addr v6{};
  bool is_v4 = inet_pton(AF_INET, host.c_str(), &v4) == 1;
  if (!is_v4 && inet_pton(AF_INET6, host.c_str(), &v6) != 1) return false;
  if (is_v4 ? host.starts_with("127.") : IN6_IS_ADDR_LOOPBACK(&v6)) return true;
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) return false;
  std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> list(first, &freeifaddrs);
  for (const ifaddrs* each = first; each != nullptr; each = each->ifa_next) {
    const sockaddr* address = each->ifa_addr;
    if (address == nullptr || address->sa_family != (is_v4 ? AF_INET : AF_INET6)) continue;
    bool same = is_v4 ? reinterpret_cast<const sockaddr_in*>(address)->sin_addr.s_addr == v4.s_addr
                      : IN6_ARE_ADDR_EQUAL(&reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr, &v6);
    if (same) return true;
  }
  return false;
}

}  // namespace pelton::broker
