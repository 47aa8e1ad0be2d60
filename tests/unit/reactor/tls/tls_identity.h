// Certificates for tests, made on the spot: nothing on disk that expires.
#pragma once

#include <string>

#include <openssl/ec.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

#include "reactor/base/check.h"
#include "reactor/tls/tls_context.h"

namespace pelton::test {

struct Identity {
  Certificate certificate;
  EvpKey key;
};

inline EvpKey copy(const EvpKey& key) {
  EVP_PKEY_up_ref(key.get());
  return EvpKey(key.get());
}

inline Certificate copy(const Certificate& certificate) {
  X509_up_ref(certificate.get());
  return Certificate(certificate.get());
}

inline EvpKey make_ec_key() { return EvpKey(EVP_EC_gen("P-256")); }
inline EvpKey make_rsa_key() { return EvpKey(EVP_RSA_gen(2048)); }

// Signed by `issuer`, or by itself. is_authority: it may sign others, as one that has signed itself may in any case.
inline Identity make_identity(const std::string& name, EvpKey key = make_ec_key(), const Identity* issuer = nullptr,
                              bool is_authority = false) {
  Certificate certificate(X509_new());
  X509* x509 = certificate.get();
  X509_set_version(x509, X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(x509), issuer == nullptr ? 1 : 2);
  X509_gmtime_adj(X509_getm_notBefore(x509), -3600);
  X509_gmtime_adj(X509_getm_notAfter(x509), 3600);
  X509_NAME* subject = X509_get_subject_name(x509);
  X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, reinterpret_cast<const uint8_t*>(name.c_str()), -1, -1, 0);
  X509_set_issuer_name(x509, issuer == nullptr ? subject : X509_get_subject_name(issuer->certificate.get()));
  X509_set_pubkey(x509, key.get());
  if (issuer == nullptr || is_authority) {
    X509_EXTENSION* ca = X509V3_EXT_conf_nid(nullptr, nullptr, NID_basic_constraints, "critical,CA:TRUE");
    X509_add_ext(x509, ca, -1);
    X509_EXTENSION_free(ca);
  }
  CHECK(X509_sign(x509, issuer == nullptr ? key.get() : issuer->key.get(), EVP_sha256()) != 0, "signed");
  return {std::move(certificate), std::move(key)};
}

inline TlsSettings settings_of(const Identity& identity) {
  TlsSettings settings;
  settings.certificate = copy(identity.certificate);
  settings.key = copy(identity.key);
  return settings;
}

}  // namespace pelton::test
