// The signature algorithms of JSON Web Signatures (RFC 7518, RFC 8037). "none" and HMAC are deliberately absent.
#pragma once

#include <cstdint>
#include <string_view>

#include "reactor/tls/tls_objects.h"

namespace pelton::broker::oauth {

enum class KeyType : uint8_t { kRsa, kP256, kP384, kP521, kEdwards };

struct Algorithm {
  std::string_view name;
  KeyType key_type;
  const char* digest;  // It is null for EdDSA, which has no separate digest.
  bool pss = false;
};

// Returns null unless the algorithm is supported.
const Algorithm* find_algorithm(std::string_view name);

// The key must have the algorithm's type. Verification takes up to a few milliseconds, so it must not run on a shard.
bool verify_signature(const Algorithm& algorithm, EVP_PKEY* key, std::string_view message, std::string_view signature);

}  // namespace pelton::broker::oauth
