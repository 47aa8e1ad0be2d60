// TlsRenewal: gives each new connection a TLS context that reflects the current files of the stores.
//
// A connection attempt costs one stat() for each file, and the files are read only after a change. This happens on the
// caller's thread, so that the first connection after a renewal does not present an expired certificate. The broker,
// whose shards must not wait for the disk, does not use this class. Any thread may call it.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "client/config/client_config.h"

namespace pelton::client::detail {

class TlsRenewal {
 public:
  // Reads the stores. If that fails, the reader has the error and `initial` is null.
  TlsRenewal(PropertyReader& reader, std::shared_ptr<const TlsContext>& initial);

  // If the changed files are unusable, as between the writes of a key and its certificate, this logs a warning and
  // returns the previous context.
  std::shared_ptr<const TlsContext> current(const ClientConfig& config);

 private:
  [[nodiscard]] std::string file_versions() const;

  Properties properties_;
  std::vector<std::string> paths_;
  std::mutex mutex_;
  std::shared_ptr<const TlsContext> context_;
  std::string loaded_versions_;
  std::string rejected_versions_;
};

}  // namespace pelton::client::detail
