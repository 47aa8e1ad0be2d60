#include "reactor/tls/client_trust.h"

#include <openssl/err.h>
#include <openssl/x509_vfy.h>

#include <algorithm>
#include <cstddef>
#include <memory>

namespace pelton {
namespace {

// Java clients reject a handshake message above 32 KiB, and TLS cannot encode more than 64 KiB of names.
constexpr size_t kMaxCaNameBytes = 32'000;

void free_certificates(STACK_OF(X509) * certificates) { sk_X509_pop_free(certificates, X509_free); }

bool has_signed(const X509* issuer, X509* certificate) {
  ERR_set_mark();
  bool valid = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
  ERR_pop_to_mark();
  return valid;
}

// OpenSSL takes the first anchor with the issuer's name and tries no other if the signature is wrong. Anchors share a
// name after a CA has changed its key, and when clients have self-signed certificates.
int find_anchor(X509** issuer, X509_STORE_CTX* verification, X509* certificate) {
  std::unique_ptr<STACK_OF(X509), FreeWith<free_certificates>> named(
      X509_STORE_CTX_get1_certs(verification, X509_get_issuer_name(certificate)));
  int count = sk_X509_num(named.get());
  X509* found = nullptr;
  for (int i = 0; count > 1 && i < count; ++i) {
    X509* anchor = sk_X509_value(named.get(), i);
    if (X509_cmp(anchor, certificate) == 0) {
      found = anchor;
      break;
    }
    bool fits = X509_STORE_CTX_get_check_issued(verification)(verification, certificate, anchor) == 1;
    if (found == nullptr && fits && has_signed(anchor, certificate)) found = anchor;
  }
  if (found == nullptr) return X509_STORE_CTX_get1_issuer(issuer, verification, certificate);
  *issuer = found;
  return X509_up_ref(found);
}

// A trusted CA is a name and a key, so its dates do not count (RFC 5280, section 6.1.1). The dates of the peer's own
// certificate, and of the intermediate CAs that the peer sends, do.
int ignore_anchor_dates(int valid, X509_STORE_CTX* verification) {
  int error = X509_STORE_CTX_get_error(verification);
  if (valid == 1 || (error != X509_V_ERR_CERT_HAS_EXPIRED && error != X509_V_ERR_CERT_NOT_YET_VALID)) return valid;
  int depth = X509_STORE_CTX_get_error_depth(verification);
  if (depth == 0 || depth < X509_STORE_CTX_get_num_untrusted(verification)) return 0;
  X509_STORE_CTX_set_error(verification, X509_V_OK);
  return 1;
}

// The names only help a client to choose among its certificates, so a list that is too long is omitted.
bool announce(SSL_CTX* context, const std::vector<Certificate>& anchors) {
  size_t bytes = 0;
  for (const Certificate& anchor : anchors)
    bytes += 2 + static_cast<size_t>(i2d_X509_NAME(X509_get_subject_name(anchor.get()), nullptr));
  if (bytes > kMaxCaNameBytes) return true;
  return std::ranges::all_of(
      anchors, [&](const Certificate& anchor) { return SSL_CTX_add_client_CA(context, anchor.get()) == 1; });
}

}  // namespace

bool add_trust_anchors(SSL_CTX* context, const std::vector<Certificate>& anchors) {
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_set_get_issuer(store, &find_anchor);
  X509_STORE_set_verify_cb(store, &ignore_anchor_dates);
  for (const Certificate& anchor : anchors)
    if (X509_STORE_add_cert(store, anchor.get()) != 1) return false;
  return true;
}

bool trust_clients_of(SSL_CTX* context, const std::vector<Certificate>& anchors) {
  return add_trust_anchors(context, anchors) && announce(context, anchors);
}

}  // namespace pelton
