// TokenStore: the delegation tokens of the catalog. Their records hold no secret, so the store computes each HMAC.
//
// CatalogReplay changes its own copy. The copy in a snapshot never changes, and any thread may read it.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/metadata/persistent_map.h"
#include "proto/sasl/scram_crypto.h"

namespace pelton::proto {
struct DelegationTokenRecord;
struct RemoveDelegationTokenRecord;
}  // namespace pelton::proto

namespace pelton::broker {

// Splits a principal of the form type:name.
std::pair<std::string_view, std::string_view> split_principal(std::string_view principal);

class StoredToken {
 public:
  std::string id;
  std::string hmac;
  std::string owner;  // All principals have the form type:name.
  std::string requester;
  std::vector<std::string> renewers;
  int64_t issued_ms = 0;
  int64_t expires_ms = 0;
  int64_t max_ms = 0;  // No renewal extends the token beyond this time.

  [[nodiscard]] bool has_expired(int64_t now_ms) const { return std::min(expires_ms, max_ms) <= now_ms; }
  // Returns an estimate of the token's memory, which also exceeds its size in a response.
  [[nodiscard]] size_t bytes() const;
  // The first call for each hash runs PBKDF2, and other calls wait for it. Only worker threads may call this.
  [[nodiscard]] const proto::sasl::ScramCredential& credential(proto::sasl::ScramHash hash) const;

 private:
  mutable std::array<std::once_flag, 2> derived_;
  mutable std::array<proto::sasl::ScramCredential, 2> credentials_;
};

class TokenStore {
 public:
  using Tokens = PersistentMap<std::string, std::shared_ptr<const StoredToken>>;

  // Without a key, tokens are disabled and the store stays empty.
  explicit TokenStore(std::string secret_key = {}) : secret_key_(std::move(secret_key)) {}

  void apply(const proto::DelegationTokenRecord& record);
  void apply(const proto::RemoveDelegationTokenRecord& record);

  [[nodiscard]] bool enabled() const { return !secret_key_.empty(); }
  [[nodiscard]] std::string hmac_of(std::string_view id) const;
  [[nodiscard]] const Tokens& by_id() const { return by_id_; }
  // Returns null if no token has this HMAC.
  [[nodiscard]] const StoredToken* find_by_hmac(std::string_view hmac) const;
  // These return sums of StoredToken::bytes().
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] size_t bytes_of(std::string_view requester) const;

 private:
  void remove(std::string_view id);

  std::string secret_key_;
  Tokens by_id_;
  Tokens by_digest_;  // The key is a hash of the HMAC, so that the time of a lookup reveals nothing about an HMAC.
  PersistentMap<std::string, size_t> requester_bytes_;
  size_t bytes_ = 0;
};

}  // namespace pelton::broker
