// The interface through which a TLS context learns whether a peer's certificates are revoked.
#pragma once

#include <cstdint>

#include "reactor/tls/tls_objects.h"

namespace pelton {

// The status of a chain is the last one, in this order, that any of its certificates has.
enum class RevocationStatus : uint8_t {
  kGood,
  kPending,  // A revocation list is being loaded. The caller checks again later.
  kUnknown,  // There is no usable revocation list, so the peer must be rejected.
  kRevoked,
};

class RevocationChecker {
 public:
  virtual ~RevocationChecker() = default;
  // `chain` is verified, starts with the peer's certificate and ends with a trust anchor. Any thread may call the
  // function, and it never waits for a file or the network.
  virtual RevocationStatus check(STACK_OF(X509) * chain) = 0;
};

// Returns the result of certificate verification (X509_V_...) that rejects a peer with this status.
inline int verification_error(RevocationStatus status) {
  return status == RevocationStatus::kRevoked ? X509_V_ERR_CERT_REVOKED : X509_V_ERR_UNABLE_TO_GET_CRL;
}

}  // namespace pelton
