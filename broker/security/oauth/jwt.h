// Validates signed JSON Web Tokens (RFC 7515, RFC 7519) by the rules of Apache Kafka's BrokerJwtValidator.
//
// The functions are pure. They verify signatures, so they must not run on a shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/security/oauth/key_set.h"
#include "reactor/base/result.h"

namespace pelton::broker::oauth {

inline constexpr size_t kMaxTokenBytes = size_t{64} << 10;

struct ClaimRules {
  std::optional<std::string> issuer;   // Without a value, any issuer is accepted.
  std::vector<std::string> audiences;  // The token must name one of them. If the list is empty, any is accepted.
  int32_t clock_skew_s = 30;
  std::string subject_claim = "sub";
  std::string scope_claim = "scope";
};

struct Identity {
  std::string subject;
  int64_t expires_ms = 0;
};

struct Rejection {
  std::string reason;           // It is meant for the audit log, and never quotes the token.
  std::string subject;          // It is set only if the signature is valid.
  bool key_may_be_new = false;  // A newer key set might verify the token.
};

// Returns the payload of a JWS in compact serialization, if one of the keys has signed it. Keys and key locations in
// the header (jwk, jku, x5c, x5u) are ignored.
Result<std::string, Rejection> verified_payload(std::string_view token, const KeySet& keys);

// `now_s` is Unix time.
Result<Identity, Rejection> check_claims(std::string_view payload, const ClaimRules& rules, int64_t now_s);

// Verifies the signature, and only then reads the claims.
Result<Identity, Rejection> validate_token(std::string_view token, const KeySet& keys, const ClaimRules& rules,
                                           int64_t now_s);

}  // namespace pelton::broker::oauth
