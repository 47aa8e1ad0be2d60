#include "broker/network/net/tls_connections.h"

#include <openssl/ssl.h>

namespace pelton::broker {
namespace {

// Of what an alert says.
constexpr int kAlerts = 256;

}  // namespace

const char* name(TlsFailure failure) {
  switch (failure) {
    case TlsFailure::kProtocol: return "protocol";
    case TlsFailure::kCipher: return "cipher";
    case TlsFailure::kNoCertificate: return "no_certificate";
    case TlsFailure::kCertificate: return "certificate";
    case TlsFailure::kPrincipal: return "principal";
    case TlsFailure::kClient: return "client";
    case TlsFailure::kOther: return "other";
  }
  return "";
}

TlsFailure tls_failure(int openssl_reason) {
  // What the client's alerts say. Above it is what all of OpenSSL can meet with: no memory, faults of its own.
  if (openssl_reason >= SSL_AD_REASON_OFFSET && openssl_reason < SSL_AD_REASON_OFFSET + kAlerts)
    return TlsFailure::kClient;
  switch (openssl_reason) {
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_NO_PROTOCOLS_AVAILABLE: return TlsFailure::kProtocol;
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
    case SSL_R_NO_SUITABLE_KEY_SHARE: return TlsFailure::kCipher;
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE: return TlsFailure::kNoCertificate;
    case SSL_R_CERTIFICATE_VERIFY_FAILED: return TlsFailure::kCertificate;
    default: return TlsFailure::kOther;
  }
}

void TlsConnections::begins(const TlsFacts* facts) {
  if (facts != nullptr) open.count(*facts);
}

void TlsConnections::ends(const TlsFacts* facts) {
  if (facts != nullptr) --open.of(*facts).connections;
}

}  // namespace pelton::broker
