// A JSON Web Key Set (RFC 7517): the public keys with which an identity provider signs tokens.
//
// A parsed set never changes, so any thread may use it. Parsing must not run on a shard.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/security/oauth/signature.h"
#include "reactor/base/result.h"

namespace pelton::broker::oauth {

inline constexpr size_t kMaxKeySetBytes = size_t{1} << 20;
inline constexpr size_t kMaxKeys = 1'000;

struct PublicKey {
  std::optional<std::string> id;
  const Algorithm* algorithm = nullptr;  // If it is set, the key verifies only this algorithm.
  KeyType type = KeyType::kRsa;
  EvpKey key;

  [[nodiscard]] bool fits(const Algorithm& wanted) const {
    return type == wanted.key_type && (algorithm == nullptr || algorithm == &wanted);
  }
};

struct KeySet {
  std::vector<PublicKey> keys;
  // Entries that cannot verify signatures are skipped, as RFC 7517 recommends. Providers also list encryption keys.
  size_t skipped = 0;
};

// The error is the end of a sentence, and never quotes the text.
Result<KeySet, std::string> parse_key_set(std::string_view text);

}  // namespace pelton::broker::oauth
