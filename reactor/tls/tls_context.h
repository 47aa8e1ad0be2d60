// TlsContext: what the TLS connections of a listener or a client have in common: certificate, key, whom to trust,
// versions and ciphers, complete and checked.
//
// Owner: whoever holds the shared pointer; immutable, so any shard may use it (OpenSSL counts references atomically).
// Lifetime: a connection keeps the context it began with, also when a newer one has taken its place.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/tls/revocation.h"
#include "reactor/tls/tls_objects.h"

namespace pelton {

enum class TlsClientAuth : uint8_t {
  kNone,
  kRequested,  // a client may show a certificate; one that nobody trusts ends the handshake
  kRequired,
};

// A private key with its certificate and the chain from that certificate's issuer upwards.
struct TlsIdentity {
  Certificate certificate;
  EvpKey key;
  std::vector<Certificate> chain;
};

// What a listener's TLS is made of, already parsed. Nothing here knows files, formats or Kafka.
struct TlsSettings {
  Certificate certificate;
  EvpKey key;
  std::vector<Certificate> chain;    // from the certificate's issuer upwards, without the certificate itself
  std::vector<Certificate> trusted;  // whom certificates of clients are checked against
  // Further keys, each of a different type. OpenSSL presents one that the client supports.
  std::vector<TlsIdentity> alternatives;
  TlsClientAuth client_auth = TlsClientAuth::kNone;
  int min_version = TLS1_2_VERSION;
  int max_version = TLS1_3_VERSION;
  // OpenSSL's lists, the first one that the client has wins. Empty: AES-GCM, then ChaCha20-Poly1305, all of which the
  // kernel can take over; AES-128 first, which costs a tenth less than AES-256.
  std::string ciphers;       // of TLS 1.2
  std::string ciphersuites;  // of TLS 1.3
  bool kernel_offload = true;  // let the kernel encrypt where it can
  std::shared_ptr<RevocationChecker> revocation;  // If it is null, revocation is not checked.
};

class TlsContext {
 public:
  // The error is the end of a sentence: "the key does not belong to the certificate".
  static Result<std::shared_ptr<const TlsContext>, std::string> make(TlsSettings settings);
  // Makes a context for outbound connections, which always verifies the server's chain against `trusted` or, if that is
  // empty, against the system's trust store. The key is optional. `alternatives`, `client_auth` and `kernel_offload`
  // are ignored.
  static Result<std::shared_ptr<const TlsContext>, std::string> make_client(const TlsSettings& settings);

  bool is_client() const { return certificates_.empty(); }
  // For SSL_new, which takes it without const and changes only the count of references.
  SSL_CTX* get() const { return context_.get(); }
  // The leaf certificates, one for each key and in the order of the settings. A server has at least one, a client none.
  const std::vector<Certificate>& certificates() const { return certificates_; }
  const X509* certificate() const { return certificates_.front().get(); }
  bool kernel_offload() const { return (SSL_CTX_get_options(context_.get()) & SSL_OP_ENABLE_KTLS) != 0; }
  // Returns null if revocation is not checked.
  RevocationChecker* revocation() const { return revocation_.get(); }

 private:
  using Context = std::unique_ptr<SSL_CTX, FreeWith<SSL_CTX_free>>;
  TlsContext(Context context, std::vector<Certificate> certificates, std::shared_ptr<RevocationChecker> revocation);

  Context context_;
  std::vector<Certificate> certificates_;
  std::shared_ptr<RevocationChecker> revocation_;
};

}  // namespace pelton
