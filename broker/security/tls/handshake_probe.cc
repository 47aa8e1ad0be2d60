#include "broker/security/tls/handshake_probe.h"

#include <openssl/err.h>

#include <memory>

namespace pelton::broker {
namespace {

using Ssl = std::unique_ptr<SSL, FreeWith<SSL_free>>;

// A handshake has at most 3 round trips, and each one moves up to 17 KiB through the BIO pair.
constexpr int kMaxRoundTrips = 64;

std::unexpected<std::string> openssl_reason() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return std::unexpected<std::string>(reason != nullptr ? reason : "the handshake did not finish");
}

Result<void, std::string> shake_hands(SSL* client, SSL* server) {
  BIO* client_end = nullptr;
  BIO* server_end = nullptr;
  if (BIO_new_bio_pair(&client_end, 0, &server_end, 0) != 1) return openssl_reason();
  SSL_set_bio(client, client_end, client_end);
  SSL_set_bio(server, server_end, server_end);
  SSL_set_connect_state(client);
  SSL_set_accept_state(server);
  for (int round = 0; round < kMaxRoundTrips; ++round) {
    for (SSL* end : {client, server}) {
      int error = SSL_get_error(end, SSL_do_handshake(end));
      if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE)
        return openssl_reason();
    }
    if (SSL_is_init_finished(client) == 1 && SSL_is_init_finished(server) == 1) return {};
  }
  return openssl_reason();
}

// If `groups` is null, the client offers the groups of the machine's OpenSSL configuration.
Result<void, std::string> probe_with(const TlsContext& context, int version, const char* groups) {
  ERR_clear_error();
  // The client is made from the server's context, so it offers exactly the server's cipher suites.
  Ssl client(SSL_new(context.get()));
  Ssl server(SSL_new(context.get()));
  if (client == nullptr || server == nullptr || SSL_set_ssl_method(client.get(), TLS_client_method()) != 1 ||
      SSL_set_min_proto_version(client.get(), version) != 1 || SSL_set_max_proto_version(client.get(), version) != 1 ||
      (groups != nullptr && SSL_set1_groups_list(client.get(), groups) != 1))
    return openssl_reason();
  SSL_certs_clear(client.get());
  SSL_set_verify(client.get(), SSL_VERIFY_NONE, nullptr);
  SSL_set_max_cert_list(client.get(), SSL_MAX_CERT_LIST_DEFAULT);
  SSL_set_verify(server.get(), SSL_get_verify_mode(server.get()) & SSL_VERIFY_PEER, nullptr);
  return shake_hands(client.get(), server.get());
}

}  // namespace

Result<void, std::string> probe_handshake(const TlsContext& context, int version) {
  auto done = probe_with(context, version, nullptr);
  // In TLS 1.2 a client must offer the certificate's curve. Real clients offer these, whatever this machine prefers.
  if (!done && probe_with(context, version, "P-256:P-384:P-521:X25519")) return {};
  return done;
}

}  // namespace pelton::broker
