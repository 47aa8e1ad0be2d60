#include "tests/sim/client/client_tls.h"

#include <utility>

#include <openssl/err.h>

#include "reactor/base/check.h"

namespace pelton::sim {

// Edwards curves: their signatures have one length, those of ECDSA have several.
std::shared_ptr<const TlsContext> make_broker_tls(bool slow_key) {
  TlsSettings settings;
  settings.key.reset(EVP_PKEY_Q_keygen(nullptr, nullptr, slow_key ? "ED448" : "ED25519"));
  settings.certificate.reset(X509_new());
  X509* certificate = settings.certificate.get();
  X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
  X509_gmtime_adj(X509_getm_notAfter(certificate), 24 * 3600);
  X509_set_pubkey(certificate, settings.key.get());
  CHECK(X509_sign(certificate, settings.key.get(), nullptr) != 0, "signed");
  return TlsContext::make(std::move(settings)).value();
}

ClientTls::ClientTls(int version) : in_(BIO_new(BIO_s_mem())), out_(BIO_new(BIO_s_mem())) {
  // A context is expensive to create, and a client's keeps no sessions, so all connections share one.
  static SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
  ssl_.reset(SSL_new(context));
  SSL_set_min_proto_version(ssl_.get(), version);
  SSL_set_max_proto_version(ssl_.get(), version);
  // The machine's openssl.cnf may prefer another group, which changes the sizes of messages and can be much slower.
  CHECK(SSL_set1_groups_list(ssl_.get(), "X25519") == 1, "the group is known");
  SSL_set_bio(ssl_.get(), in_, out_);
  SSL_set_connect_state(ssl_.get());
  shake_hands();
}

// False: it failed.
bool ClientTls::shake_hands() {
  int result = SSL_do_handshake(ssl_.get());
  if (result != 1) return SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_READ;
  if (waiting_.empty()) return true;
  std::string plain = std::exchange(waiting_, {});
  return SSL_write(ssl_.get(), plain.data(), static_cast<int>(plain.size())) > 0;
}

void ClientTls::write(std::string_view plain) {
  waiting_ += plain;
  shake_hands();
}

bool ClientTls::receive(Bytes cipher, std::string& plain) {
  ERR_clear_error();
  BIO_write(in_, cipher.data(), static_cast<int>(cipher.size()));
  if (!shake_hands()) return false;
  char piece[4096];
  int got = 0;
  while ((got = SSL_read(ssl_.get(), piece, sizeof piece)) > 0) plain.append(piece, static_cast<size_t>(got));
  return SSL_get_error(ssl_.get(), got) == SSL_ERROR_WANT_READ;
}

std::string ClientTls::take_output() {
  std::string bytes(BIO_ctrl_pending(out_), '\0');
  if (!bytes.empty()) BIO_read(out_, bytes.data(), static_cast<int>(bytes.size()));
  return bytes;
}

}  // namespace pelton::sim
