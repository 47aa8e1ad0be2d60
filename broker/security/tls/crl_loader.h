// Loads the revocation lists for a certificate: from the configured file, or else from its distribution points.
//
// Its functions block. Several threads may call them at once.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>

#include "broker/core/config/revocation_settings.h"
#include "broker/security/tls/crl.h"

namespace pelton::broker {

// The result of a load. It applies to all certificates with the same issuer and the same distribution points.
struct LoadedCrls {
  using Clock = std::chrono::steady_clock;

  [[nodiscard]] RevocationStatus status(const X509* certificate) const;

  CrlSelection in_file;
  CrlSelection downloaded;
  Clock::time_point download_expiry;
  Clock::time_point expiry;  // From this time on, a check needs another load.
  std::string problem;       // Says why there is no usable list.
};

class CrlLoader {
 public:
  explicit CrlLoader(RevocationSettings settings) : settings_(std::move(settings)) {}

  // If the file is unusable, its previous lists stay in use until they expire, because it may be half written.
  Result<void, std::string> read_file();
  // Reuses the parts of `previous` that are unchanged.
  LoadedCrls load(X509* certificate, X509* issuer, const LoadedCrls& previous, const std::stop_token& stop);

 private:
  void download(X509* certificate, X509* issuer, LoadedCrls& loaded, const std::stop_token& stop) const;
  Result<std::string, std::string> fetch(const std::string& url, const std::stop_token& stop) const;

  const RevocationSettings settings_;
  std::mutex file_mutex_;  // It guards the members after it.
  std::shared_ptr<const CrlBundle> file_;
  std::string file_error_;
};

}  // namespace pelton::broker
