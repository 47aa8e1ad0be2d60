// The location of an object store and the credentials for it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/result.h"

namespace pelton::storage {

inline constexpr std::string_view kStoreKeyPrefix = "rsm.config.";
inline constexpr uint64_t kMinPartBytes = 5 << 20;  // S3 requires this of every part but the last.

struct S3Credentials {
  [[nodiscard]] bool complete() const { return !access_key.empty() && !secret_key.empty(); }
  friend bool operator==(const S3Credentials&, const S3Credentials&) = default;

  std::string access_key;
  std::string secret_key;
  std::string session_token;
};

struct CredentialSettings {
  enum class Source : uint8_t { kStatic, kWebIdentity, kContainer, kInstanceMetadata };

  Source source = Source::kStatic;
  S3Credentials keys;    // Only kStatic has them.
  std::string endpoint;  // The URL from which the other sources obtain temporary keys.
  std::string token_file;
  std::string token;  // Only kContainer has it, in place of the file.
  std::string role_arn;
  std::string session_name;
  // If it is set, it reads the static keys from their file again. It blocks, and several threads may call it at once.
  std::function<Result<S3Credentials, std::string>()> reload;
};

struct StoreSettings {
  // Returns "s3://<bucket>" or the path of the directory.
  [[nodiscard]] std::string location() const { return root.empty() ? "s3://" + bucket : root; }

  std::string key_prefix;  // Callers start their keys with it. The store does not add it.
  std::string root;        // If it is not empty, the store is this directory.

  std::string bucket;
  std::string region;
  std::string scheme;       // "https" or "http"
  std::string host;         // The value of the Host header. Without path-style access, it starts with the bucket.
  std::string bucket_path;  // With path-style access, it is "/<bucket>". Otherwise it is empty.
  std::string storage_class;
  std::string encryption;  // The algorithm of server-side encryption, or an empty text.
  std::string kms_key;
  uint64_t part_bytes = UINT64_MAX;  // A larger object is uploaded in parts of this size.
  std::string proxy;
  std::vector<std::string> proxy_secrets;  // These are the forms of the proxy's password.
  std::string ca_file;
  bool verify_certificate = true;
  CredentialSettings credentials;

  int64_t stall_timeout_ms = 30'000;  // An attempt fails when it has made no progress for this long.
};

using SettingTexts = std::map<std::string, std::string, std::less<>>;

// Reads the store's keys from the broker's `properties`, and the AWS_* variables from `environment`. An error starts
// with the key that is wrong, and contains no credentials. It may read a credentials file, but contacts no host.
Result<StoreSettings, std::string> parse_store_settings(const SettingTexts& properties,
                                                        const SettingTexts& environment);

}  // namespace pelton::storage
