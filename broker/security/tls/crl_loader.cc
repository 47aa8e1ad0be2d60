#include "broker/security/tls/crl_loader.h"

#include <fmt/format.h>

#include <ctime>
#include <tuple>

#include "broker/core/config/url_text.h"
#include "broker/security/tls/http_options.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "reactor/tls/store_file.h"
#include "reactor/tls/subject_name.h"

namespace pelton::broker {
namespace {

// This is also the pause after a failed download.
constexpr std::chrono::milliseconds kCrlFileLifetime = std::chrono::seconds(1);
constexpr std::chrono::seconds kCrlDownloadTimeout{10};
constexpr size_t kMaxCrlDownloadBytes = 16 << 20;
constexpr size_t kMaxDistributionUrls = 4;
constexpr std::string_view kNoCurrentCrl = "has no list of this CA that is complete, correctly signed and not expired";

Result<std::string, std::string> read_crl_file(const std::string& path) {
  StoreFile file = read_store_file(path);
  if (!file.error.empty()) return std::unexpected(std::move(file.error));
  return std::move(file.bytes);
}

Result<std::shared_ptr<const CrlBundle>, std::string> parse_if_read(Result<std::string, std::string> bytes,
                                                                    std::shared_ptr<const CrlBundle> previous) {
  if (!bytes) return std::unexpected(std::move(bytes.error()));
  return parse_crls(std::move(*bytes), std::move(previous));
}

}  // namespace

RevocationStatus LoadedCrls::status(const X509* certificate) const {
  const int64_t now_s = std::time(nullptr);
  RevocationStatus status = status_in(in_file, certificate, now_s);
  return status != RevocationStatus::kUnknown ? status : status_in(downloaded, certificate, now_s);
}

Result<void, std::string> CrlLoader::read_file() {
  if (settings_.file.empty()) return {};
  std::lock_guard lock(file_mutex_);
  auto parsed = parse_if_read(read_crl_file(settings_.file), file_);
  if (parsed) {
    if (file_ != nullptr && file_ != *parsed) log_info("Loaded new revocation lists from {}", settings_.file);
    file_ = std::move(*parsed);
    file_error_.clear();
    return {};
  }
  std::string error = fmt::format("{}={}: {}", kCrlLocationKey, settings_.file, parsed.error());
  if (file_ != nullptr && std::exchange(file_error_, error) != error)
    log_error("Keeping the previous revocation lists until they expire: {}", error);
  return std::unexpected(std::move(error));
}

LoadedCrls CrlLoader::load(X509* certificate, X509* issuer, const LoadedCrls& previous, const std::stop_token& stop) {
  LoadedCrls loaded = previous;
  loaded.problem.clear();
  if (!settings_.file.empty()) {
    std::ignore = read_file();  // It logs a failure and keeps the previous lists.
    std::unique_lock lock(file_mutex_);
    std::shared_ptr<const CrlBundle> file = file_;
    lock.unlock();
    if (file != loaded.in_file.bundle) loaded.in_file = select_crls(std::move(file), certificate, issuer);
  }
  bool file_suffices = status_in(loaded.in_file, certificate, std::time(nullptr)) != RevocationStatus::kUnknown;
  if (file_suffices) {
    loaded.downloaded = {};
  } else if (!settings_.downloads()) {
    loaded.problem = settings_.file.empty() ? "no source of lists is configured"
                                            : fmt::format("{} {}", settings_.file, kNoCurrentCrl);
  } else if (LoadedCrls::Clock::now() >= loaded.download_expiry ||
             loaded.status(certificate) == RevocationStatus::kUnknown) {
    download(certificate, issuer, loaded, stop);
  }
  bool only_downloaded = settings_.file.empty() && loaded.problem.empty();
  loaded.expiry = only_downloaded ? loaded.download_expiry : LoadedCrls::Clock::now() + kCrlFileLifetime;
  if (!loaded.problem.empty() && previous.problem.empty() && !stop.stop_requested()) {
    log_warn("Certificates like {} that were issued by {} are rejected, because their revocation status is unknown: {}",
             printable(subject_name(certificate)), printable(subject_name(issuer)), printable(loaded.problem));
  } else if (loaded.problem.empty() && !previous.problem.empty()) {
    log_info("The revocation list of {} is available again", printable(subject_name(issuer)));
  }
  return loaded;
}

// As in the JDK, a failed download discards the previous list.
void CrlLoader::download(X509* certificate, X509* issuer, LoadedCrls& loaded, const std::stop_token& stop) const {
  const CrlSelection previous = std::exchange(loaded.downloaded, {});
  loaded.problem = "the certificate has no distribution point with an http, https or file URL";
  size_t attempts = 0;
  for (const std::string& url : distribution_urls(certificate)) {
    const std::string scheme = url_scheme(url);
    if ((scheme != "http" && scheme != "https" && scheme != "file") || ++attempts > kMaxDistributionUrls) continue;
    auto parsed = parse_if_read(fetch(url, stop), previous.bundle);
    if (!parsed) {
      loaded.problem = fmt::format("cannot load {}: {}", url_without_secrets(url), parsed.error());
      continue;
    }
    loaded.downloaded = *parsed == previous.bundle ? previous : select_crls(*parsed, certificate, issuer);
    if (loaded.status(certificate) != RevocationStatus::kUnknown) {
      loaded.download_expiry = LoadedCrls::Clock::now() + settings_.download_lifetime;
      return loaded.problem.clear();
    }
    loaded.problem = fmt::format("{} {}", url_without_secrets(url), kNoCurrentCrl);
  }
}

Result<std::string, std::string> CrlLoader::fetch(const std::string& url, const std::stop_token& stop) const {
  if (url_scheme(url) == "file") {
    auto path = path_of_file_url(url);
    return path ? read_crl_file(*path) : path;
  }
  auto request = make_http_request(url, {}, settings_.java_properties);
  if (!request) return std::unexpected(std::move(request.error()));
  request->max_bytes = kMaxCrlDownloadBytes;
  request->timeout = kCrlDownloadTimeout;
  return http_get(*request, stop);
}

}  // namespace pelton::broker
