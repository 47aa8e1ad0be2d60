// The message of the PLAIN mechanism (RFC 4616).
#pragma once

#include <optional>
#include <string_view>

namespace pelton::proto::sasl {

// The views point into the message.
struct PlainMessage {
  std::string_view authorization_id;  // It may be empty, unlike the other two.
  std::string_view user;
  std::string_view password;
};

inline std::optional<PlainMessage> parse_plain_message(std::string_view message) {
  size_t first = message.find('\0');
  size_t last = message.rfind('\0');
  if (first == last || message.find('\0', first + 1) != last) return std::nullopt;
  PlainMessage parsed{message.substr(0, first), message.substr(first + 1, last - first - 1), message.substr(last + 1)};
  if (parsed.user.empty() || parsed.password.empty()) return std::nullopt;
  return parsed;
}

}  // namespace pelton::proto::sasl
