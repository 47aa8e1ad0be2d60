#include "reactor/tls/tls_context.h"

#include <string_view>
#include <utility>

#include <openssl/err.h>

#include "reactor/tls/client_trust.h"
#include "reactor/tls/session_tickets.h"
#include "reactor/tls/system_trust.h"

namespace pelton {
namespace {

constexpr const char* kCiphers =
    "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"
    "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305";
constexpr const char* kCiphersuites =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
// Resumed sessions are good for contexts with this name, and only when the context's own ticket keys open them.
constexpr std::string_view kSessionName = "pelton";

// Bytes; OpenSSL takes memory for what a client announces.
constexpr long kLongestClientChain = 64 * 1024;

using Failure = std::unexpected<std::string>;

// With OpenSSL's own reason, which names what a user has to change; its queue of errors is empty afterwards.
Failure failure(std::string_view what) {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  std::string text(what);
  if (reason != nullptr) text.append(" (").append(reason).append(")");
  ERR_clear_error();
  return Failure(std::move(text));
}

void set_options(SSL_CTX* context, const TlsSettings& settings) {
  // A client that renegotiates makes the broker work for nothing; compression gives secrets away.
  uint64_t options = SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE;
  if (settings.kernel_offload) options |= SSL_OP_ENABLE_KTLS;
  SSL_CTX_set_options(context, options);
  // An idle connection keeps no buffers. What is sent is the chain that was given, as with Apache Kafka: OpenSSL would
  // look for more among the trusted certificates, and check their signatures, in each handshake.
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  // Sessions are resumed from what clients keep (tickets), not from memory of ours.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_session_id_context(context, reinterpret_cast<const uint8_t*>(kSessionName.data()), kSessionName.size());
  SSL_CTX_set_num_tickets(context, 1);
  if (settings.revocation == nullptr) limit_session_tickets(context);
  SSL_CTX_set_max_cert_list(context, kLongestClientChain);
  // Without parameters, OpenSSL never selects a DHE cipher suite, even if the settings list it.
  SSL_CTX_set_dh_auto(context, 1);
}

Result<void, std::string> add_identity(SSL_CTX* context, X509* certificate, EVP_PKEY* key,
                                       const std::vector<Certificate>& chain) {
  if (certificate == nullptr || key == nullptr) return Failure("no certificate with a private key is configured");
  if (SSL_CTX_use_certificate(context, certificate) != 1) return failure("the certificate cannot be used");
  if (X509_check_private_key(certificate, key) != 1) {
    ERR_clear_error();
    return Failure("the key does not match the certificate");
  }
  if (SSL_CTX_use_PrivateKey(context, key) != 1) return failure("the key cannot be used");
  for (const Certificate& each : chain)
    if (SSL_CTX_add1_chain_cert(context, each.get()) != 1) return failure("a certificate of the chain cannot be used");
  return {};
}

Result<void, std::string> set_identity(SSL_CTX* context, const TlsSettings& settings) {
  if (auto done = add_identity(context, settings.certificate.get(), settings.key.get(), settings.chain); !done)
    return done;
  for (const TlsIdentity& each : settings.alternatives)
    if (auto done = add_identity(context, each.certificate.get(), each.key.get(), each.chain); !done) return done;
  return {};
}

Result<void, std::string> set_trust(SSL_CTX* context, const TlsSettings& settings) {
  if (settings.client_auth == TlsClientAuth::kNone) return {};
  if (settings.trusted.empty())
    return Failure("client authentication is enabled, but no trusted CA certificate is configured");
  if (!trust_clients_of(context, settings.trusted)) return failure("a trusted certificate cannot be used");
  int mode = SSL_VERIFY_PEER;
  if (settings.client_auth == TlsClientAuth::kRequired) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_CTX_set_verify(context, mode, nullptr);
  return {};
}

Result<void, std::string> set_protocol(SSL_CTX* context, const TlsSettings& settings) {
  if (settings.min_version > settings.max_version ||
      SSL_CTX_set_min_proto_version(context, settings.min_version) != 1 ||
      SSL_CTX_set_max_proto_version(context, settings.max_version) != 1)
    return failure("these TLS versions cannot be used");
  const char* ciphers = settings.ciphers.empty() ? kCiphers : settings.ciphers.c_str();
  if (SSL_CTX_set_cipher_list(context, ciphers) != 1) return failure("none of the listed TLS 1.2 ciphers is supported");
  const char* suites = settings.ciphersuites.empty() ? kCiphersuites : settings.ciphersuites.c_str();
  if (SSL_CTX_set_ciphersuites(context, suites) != 1)
    return failure("the listed TLS 1.3 cipher suites are not supported");
  return {};
}

// OpenSSL cannot pause a server's handshake here, so TlsSession decides a pending check when the handshake is complete.
int verify_with_revocation(X509_STORE_CTX* verification, void* checker) {
  if (X509_verify_cert(verification) != 1) return 0;
  RevocationStatus status = static_cast<RevocationChecker*>(checker)->check(X509_STORE_CTX_get0_chain(verification));
  if (status == RevocationStatus::kGood || status == RevocationStatus::kPending) return 1;
  X509_STORE_CTX_set_error(verification, verification_error(status));
  return 0;
}

}  // namespace

TlsContext::TlsContext(Context context, std::vector<Certificate> certificates,
                       std::shared_ptr<RevocationChecker> revocation)
    : context_(std::move(context)), certificates_(std::move(certificates)), revocation_(std::move(revocation)) {
  if (revocation_ == nullptr) return;
  SSL_CTX_set_cert_verify_callback(context_.get(), &verify_with_revocation, revocation_.get());
  // A resumed session has no chain to check, so it would outlive the revocation of its certificate.
  SSL_CTX_set_options(context_.get(), SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(context_.get(), 0);
}

Result<std::shared_ptr<const TlsContext>, std::string> TlsContext::make(TlsSettings settings) {
  ERR_clear_error();
  Context context(SSL_CTX_new(TLS_server_method()));
  if (!context) return failure("cannot create the OpenSSL context");
  set_options(context.get(), settings);
  for (auto* set : {set_protocol, set_identity, set_trust})
    if (auto done = set(context.get(), settings); !done) return std::unexpected(done.error());
  std::vector<Certificate> certificates;
  certificates.push_back(std::move(settings.certificate));
  for (TlsIdentity& each : settings.alternatives) certificates.push_back(std::move(each.certificate));
  return std::shared_ptr<const TlsContext>(
      new TlsContext(std::move(context), std::move(certificates), std::move(settings.revocation)));
}

Result<std::shared_ptr<const TlsContext>, std::string> TlsContext::make_client(const TlsSettings& settings) {
  ERR_clear_error();
  Context context(SSL_CTX_new(TLS_client_method()));
  if (!context) return failure("cannot create the OpenSSL context");
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_mode(context.get(), SSL_MODE_NO_AUTO_CHAIN);
  // Connections are long-lived, so session tickets are discarded and every connection verifies the server anew.
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  if (auto done = set_protocol(context.get(), settings); !done) return std::unexpected(done.error());
  if (settings.certificate != nullptr || settings.key != nullptr) {
    auto done = add_identity(context.get(), settings.certificate.get(), settings.key.get(), settings.chain);
    if (!done) return std::unexpected(done.error());
  }
  bool trusts = settings.trusted.empty() ? trust_system_authorities(context.get())
                                         : add_trust_anchors(context.get(), settings.trusted);
  if (!trusts) return failure("the trusted certificates cannot be used");
  return std::shared_ptr<const TlsContext>(new TlsContext(std::move(context), {}, settings.revocation));
}

}  // namespace pelton
