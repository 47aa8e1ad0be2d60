#include "broker/monitoring/status/host_guard.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>

#include "broker/core/common/ascii.h"
#include "broker/core/config/connection_limits_config.h"

namespace pelton::broker::status {
namespace {

bool is_ip_literal(int family, std::string_view text) {
  in6_addr address{};
  return !text.contains('\0') && inet_pton(family, std::string(text).c_str(), &address) == 1;
}

// Returns the name in lowercase, without a port and without the final dot of a fully qualified name.
std::string host_name(std::string_view text) {
  const size_t colon = text.find_last_not_of("0123456789");
  if (colon != std::string_view::npos && text[colon] == ':') text = text.substr(0, colon);
  if (text.ends_with('.')) text.remove_suffix(1);
  return ascii_lowercase(text);
}

}  // namespace

bool is_loopback_address(std::string_view address) {
  address = plain_address(address);
  return address == "::1" || (address.starts_with("127.") && is_ip_literal(AF_INET, address));
}

bool is_allowed_host(std::string_view header, std::span<const std::string> allowed) {
  const std::string name = host_name(header);
  if (name.starts_with('[') && name.ends_with(']')) return is_ip_literal(AF_INET6, name.substr(1, name.size() - 2));
  if (name.empty() || name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-._") != std::string::npos) {
    return false;
  }
  // RFC 6761 reserves the names below localhost for the loopback address.
  return name == "localhost" || name.ends_with(".localhost") || is_ip_literal(AF_INET, name) ||
         std::ranges::any_of(allowed, [&](const std::string& each) { return host_name(each) == name; });
}

}  // namespace pelton::broker::status
