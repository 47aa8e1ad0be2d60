// The debug message in which a client reports the result of a TLS handshake. pelton-cli reads it from its LogSink.
#pragma once

#include <fmt/format.h>

#include <optional>
#include <string>
#include <string_view>

namespace pelton::client::detail {

struct TlsReport {
  static constexpr std::string_view kStart = "TLS handshake completed: ";

  // Returns nothing for any other message. The result refers to `message`.
  static std::optional<TlsReport> parse(std::string_view message) {
    if (!message.starts_with(kStart)) return std::nullopt;
    message.remove_prefix(kStart.size());
    const std::string_view version = message.substr(0, message.find(' '));
    message.remove_prefix(version.size());
    if (message.empty()) return std::nullopt;
    return TlsReport{version, message.substr(1, message.find(' ', 1) - 1)};
  }

  [[nodiscard]] std::string message(std::string_view peer) const {
    return fmt::format("{}{} {} with {}", kStart, version, cipher, peer);
  }

  // Both are OpenSSL's names, which contain no blank.
  std::string_view version;
  std::string_view cipher;
};

}  // namespace pelton::client::detail
