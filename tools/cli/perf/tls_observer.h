// Collects the TLS versions and ciphers that the connections of one side have negotiated.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "client/config/tls_report.h"

namespace pelton::cli::perf {

// Any thread may call it.
class TlsObserver {
 public:
  void on_log_message(std::string_view message) {
    const auto handshake = client::detail::TlsReport::parse(message);
    if (!handshake) return;
    std::lock_guard lock(mutex_);
    versions_.emplace(handshake->version);
    ciphers_.emplace(handshake->cipher);
  }

  // Both are empty without TLS, and lists with commas if the brokers differ.
  [[nodiscard]] std::string versions() const { return joined(versions_); }
  [[nodiscard]] std::string ciphers() const { return joined(ciphers_); }

 private:
  [[nodiscard]] std::string joined(const std::set<std::string>& names) const {
    std::lock_guard lock(mutex_);
    return fmt::format("{}", fmt::join(names, ","));
  }

  mutable std::mutex mutex_;
  std::set<std::string> versions_;
  std::set<std::string> ciphers_;
};

}  // namespace pelton::cli::perf
