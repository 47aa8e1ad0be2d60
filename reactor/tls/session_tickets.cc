#include "reactor/tls/session_tickets.h"

#include <openssl/core_names.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <ctime>

#include "reactor/tls/certificate_info.h"

namespace pelton {
namespace {

// A ticket contains the client's certificate, and must fit into a ClientHello, which TlsSession limits to 16 KiB.
constexpr int kMaxTicketCertificateBytes = 8 * 1024;

// This is the layout of SSL_CTX_get_tlsext_ticket_keys(). OpenSSL generates the keys for each context.
struct TicketKeys {
  std::array<uint8_t, 16> name;
  std::array<uint8_t, 32> mac;
  std::array<uint8_t, 32> cipher;
};

// Stores the earliest expiry of the client's certificates in the session. Every later ticket inherits it.
int verify_and_limit_session(X509_STORE_CTX* verification, void*) {
  if (X509_verify_cert(verification) != 1) return 0;
  auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx()));
  const X509* own = X509_STORE_CTX_get0_cert(verification);
  if (i2d_X509(own, nullptr) > kMaxTicketCertificateBytes) SSL_set_num_tickets(ssl, 0);
  int64_t expires_s = not_after_s(own);
  STACK_OF(X509)* sent = X509_STORE_CTX_get0_untrusted(verification);
  for (int i = 0; i < sk_X509_num(sent); ++i) expires_s = std::min(expires_s, not_after_s(sk_X509_value(sent, i)));
  return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &expires_s, sizeof expires_s);
}

bool has_expired_certificate(SSL_SESSION* session) {
  if (SSL_SESSION_get0_peer(session) == nullptr) return false;
  void* data = nullptr;
  size_t size = 0;
  int64_t expires_s = 0;
  SSL_SESSION_get0_ticket_appdata(session, &data, &size);
  if (size == sizeof expires_s) std::memcpy(&expires_s, data, size);
  return std::time(nullptr) >= expires_s;
}

// TLS 1.3 clients use a ticket only once, so they get a new one.
SSL_TICKET_RETURN judge_ticket(SSL* ssl, SSL_SESSION* session, const uint8_t*, size_t, SSL_TICKET_STATUS status,
                               void*) {
  if (status != SSL_TICKET_SUCCESS || has_expired_certificate(session)) return SSL_TICKET_RETURN_IGNORE_RENEW;
  return SSL_version(ssl) == TLS1_3_VERSION ? SSL_TICKET_RETURN_USE_RENEW : SSL_TICKET_RETURN_USE;
}

// TLS 1.2 promises a ticket before it sees the certificate, and ignores SSL_set_num_tickets(). Only this callback can
// still make the ticket empty (RFC 5077, section 3.3). Otherwise it uses the same keys and algorithms as OpenSSL.
int set_up_ticket_cipher(SSL* ssl, uint8_t* name, uint8_t* iv, EVP_CIPHER_CTX* cipher, EVP_MAC_CTX* mac, int encrypts) {
  if (SSL_get_num_tickets(ssl) == 0) return 0;
  TicketKeys keys{};
  bool ready = SSL_CTX_get_tlsext_ticket_keys(SSL_get_SSL_CTX(ssl), &keys, sizeof keys) == 1;
  if (encrypts == 1) {
    std::ranges::copy(keys.name, name);
    ready = ready && RAND_bytes(iv, EVP_MAX_IV_LENGTH) == 1;
  }
  const bool is_own = std::equal(keys.name.begin(), keys.name.end(), name);
  char digest[] = "SHA256";
  const OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                                   OSSL_PARAM_construct_end()};
  ready = ready && EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), nullptr, keys.cipher.data(), iv, encrypts) == 1 &&
          EVP_MAC_init(mac, keys.mac.data(), keys.mac.size(), parameters) == 1;
  OPENSSL_cleanse(&keys, sizeof keys);
  if (!ready) return -1;
  return is_own ? 1 : 0;
}

}  // namespace

void limit_session_tickets(SSL_CTX* context) {
  SSL_CTX_set_cert_verify_callback(context, &verify_and_limit_session, nullptr);
  SSL_CTX_set_session_ticket_cb(context, nullptr, &judge_ticket, nullptr);
  SSL_CTX_set_tlsext_ticket_key_evp_cb(context, &set_up_ticket_cipher);
}

}  // namespace pelton
