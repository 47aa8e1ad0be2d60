#include "broker/core/config/anonymous_super_user.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/core/config/config_value.h"
#include "broker/core/config/ssl_texts.h"
#include "broker/core/config/super_users.h"

namespace pelton::broker {

std::optional<std::string> anonymous_super_user_warning(const BrokerConfig& config, const ListenerConfig& listener) {
  const std::string& host = listener.bind.host;
  bool is_local = host == "::1" || (is_numeric_address(host) && plain_address(host).starts_with("127."));
  if (!config.authorizer || listener.sasl || is_local) return std::nullopt;
  if (std::ranges::count(parse_super_users(config.super_users), "User:ANONYMOUS") == 0) return std::nullopt;
  if (listener.tls && trimmed(SslTexts(config.layers, listener.name).value("ssl.client.auth")) == "required")
    return std::nullopt;
  return fmt::format(
      "super.users contains User:ANONYMOUS, so every host that can reach listener {} ({}) has all permissions without "
      "authenticating; bind the listener to 127.0.0.1, or require SASL or client certificates on it",
      listener.name, listener.bind.to_string());
}

}  // namespace pelton::broker
