#include "broker/security/tls/advertised_name.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "broker/core/config/listeners.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton::broker {

std::string advertised_name(const BrokerConfig& config, const ListenerConfig& listener, X509* certificate) {
  const std::string* text = text_of(config.layers, kListenersKey);
  if (text == nullptr || !listener.advertised_host.empty() || listener.bind.host.empty()) return {};
  // Startup has replaced the name in `listener` with its address.
  const auto written = parse_endpoints(*text).value_or(std::vector<Endpoint>());
  const auto own = std::ranges::find(written, listener.name, &Endpoint::name);
  if (own == written.end() || own->host.empty() || posix::is_numeric_host(own->host)) return {};
  std::string_view name = own->host;
  if (name.ends_with('.')) name.remove_suffix(1);  // Certificates omit the final dot of an absolute name.
  const bool needs_name = X509_check_host(certificate, name.data(), name.size(), 0, nullptr) == 1 &&
                          X509_check_ip_asc(certificate, listener.bind.host.c_str(), 0) != 1;
  return needs_name ? own->host : std::string();
}

}  // namespace pelton::broker
