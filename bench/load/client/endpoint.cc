#include "bench/load/client/endpoint.h"

#include <fmt/core.h>
#include <openssl/err.h>

#include <cerrno>

#include "bench/load/client/sockets.h"

namespace pelton::bench {

void fail_tls(std::string_view what) {
  errno = 0;
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  fail(fmt::format("{}: {}", what, reason == nullptr ? "the peer ended the connection" : reason));
}

std::shared_ptr<SSL_CTX> make_client_tls(const std::string& ca_file) {
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  if (!context || SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION) != 1) fail_tls("TLS");
  if (SSL_CTX_load_verify_locations(context.get(), ca_file.c_str(), nullptr) != 1) fail_tls(ca_file);
  // What Java clients and an OpenSSL that nobody has configured offer first. A machine's openssl.cnf may put P-384
  // there, with which a handshake costs five times as much: figures of two machines could not be compared.
  if (SSL_CTX_set1_groups_list(context.get(), "X25519:P-256:P-384") != 1) fail_tls("groups for key agreement");
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  // A connection that says nothing keeps no buffers: thousands are opened at once.
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS | SSL_MODE_AUTO_RETRY);
  return context;
}

std::shared_ptr<SSL_CTX> make_server_tls(const std::string& pem_file) {
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  if (!context || SSL_CTX_use_certificate_chain_file(context.get(), pem_file.c_str()) != 1 ||
      SSL_CTX_use_PrivateKey_file(context.get(), pem_file.c_str(), SSL_FILETYPE_PEM) != 1)
    fail_tls(pem_file);
  return context;
}

Endpoint endpoint_of(Options& options) {
  Endpoint endpoint(static_cast<uint16_t>(options.number("--port", 9092)));
  endpoint.host = options.text("--host", endpoint.host);
  endpoint.tls_ca = options.text("--tls-ca", "");
  if (!endpoint.tls_ca.empty()) endpoint.tls = make_client_tls(endpoint.tls_ca);
  endpoint.receive_buffer = static_cast<int>(options.number("--receive-buffer", 0));
  return endpoint;
}

}  // namespace pelton::bench
