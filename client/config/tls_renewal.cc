#include "client/config/tls_renewal.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <filesystem>
#include <utility>

#include "client/config/tls_config.h"

namespace pelton::client::detail {

TlsRenewal::TlsRenewal(PropertyReader& reader, std::shared_ptr<const TlsContext>& initial) {
  for (const auto& [name, value] : reader.entries()) {
    if (!name.starts_with("ssl.")) continue;
    properties_.set(name, value);
    if (!name.ends_with(".location") || reader.peek(name).empty()) continue;
    // The process may change its working directory later.
    std::error_code error;
    std::string path = std::filesystem::absolute(reader.peek(name), error);
    if (!error) properties_.set(name, paths_.emplace_back(std::move(path)));
  }
  loaded_versions_ = file_versions();
  initial = context_ = read_tls_config(reader, true);
}

std::string TlsRenewal::file_versions() const {
  std::string versions;
  for (const std::string& path : paths_) {
    struct stat file{};
    int result = ::stat(path.c_str(), &file);
    versions +=
        fmt::format("{} {} {} {}.{},", result, file.st_ino, file.st_size, file.st_ctim.tv_sec, file.st_ctim.tv_nsec);
  }
  return versions;
}

std::shared_ptr<const TlsContext> TlsRenewal::current(const ClientConfig& config) {
  std::lock_guard lock(mutex_);
  std::string versions = file_versions();
  if (versions == loaded_versions_) return context_;
  PropertyReader reader(properties_);
  reader.ignore_prefix("ssl.");
  if (auto renewed = read_tls_config(reader, true)) {
    context_ = std::move(renewed);
    loaded_versions_ = std::move(versions);
    config.log(LogLevel::kInfo, "The TLS files have changed, and new connections use them");
  } else if (std::exchange(rejected_versions_, versions) != versions) {
    config.log(LogLevel::kWarn, "The client keeps its previous TLS certificates: " + reader.finish().message());
  }
  return context_;
}

}  // namespace pelton::client::detail
