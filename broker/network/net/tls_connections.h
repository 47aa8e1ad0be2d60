// TlsConnections: how a shard's open connections are encrypted, and why handshakes failed: for the metrics.
//
// Owner shard: one; ConnectionSet's.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "broker/core/common/tls_facts.h"

namespace pelton::broker {

enum class TlsFailure : uint8_t {
  kProtocol,       // no version of TLS that both ends have
  kCipher,         // nor a cipher, a curve or a kind of signature
  kNoCertificate,  // the client shows none, and ssl.client.auth=required
  kCertificate,    // one that nobody trusts, or that has expired
  kPrincipal,      // no rule of ssl.principal.mapping.rules fits
  kClient,         // the client refused: it does not trust the broker's certificate, most likely
  kOther,
};
inline constexpr size_t kTlsFailures = 7;
const char* name(TlsFailure failure);
// Of a handshake that ended with this reason of OpenSSL's.
TlsFailure tls_failure(int openssl_reason);

struct TlsConnections {
  // facts: null when the connection is not encrypted.
  void begins(const TlsFacts* facts);
  void ends(const TlsFacts* facts);

  TlsCounters open;
  std::array<uint64_t, kTlsFailures> failures{};
};

}  // namespace pelton::broker
