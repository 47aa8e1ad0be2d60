#include "reactor/tls/cipher_names.h"

#include <algorithm>
#include <memory>
#include <string_view>

#include "reactor/tls/tls_objects.h"

namespace pelton {

std::vector<CipherSuite> known_cipher_suites() {
  std::unique_ptr<SSL_CTX, FreeWith<SSL_CTX_free>> context(SSL_CTX_new(TLS_method()));
  std::vector<CipherSuite> suites;
  STACK_OF(SSL_CIPHER)* ciphers = SSL_CTX_get_ciphers(context.get());
  for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); ++i) {
    const SSL_CIPHER* cipher = sk_SSL_CIPHER_value(ciphers, i);
    suites.push_back({SSL_CIPHER_standard_name(cipher), SSL_CIPHER_get_name(cipher),
                      std::string_view(SSL_CIPHER_get_version(cipher)) == "TLSv1.3"});
  }
  return suites;
}

int least_key_bits(bool elliptic) {
  const std::unique_ptr<SSL_CTX, FreeWith<SSL_CTX_free>> context(SSL_CTX_new(TLS_method()));
  const int level = context ? SSL_CTX_get_security_level(context.get()) : 0;
  if (level >= 2) return elliptic ? 224 : 2048;
  if (level == 1) return elliptic ? 160 : 1024;
  return 0;
}

bool is_obsolete_protocol(std::string_view name) {
  return name == "TLSv1.1" || name == "TLSv1" || name == "SSLv3" || name == "SSLv2Hello";
}

bool is_obsolete_cipher_suite(const std::string& name) {
  if (!name.starts_with("TLS_") && !name.starts_with("SSL_")) return false;
  constexpr std::string_view kMarks[] = {"DES_",     "_RC4_",  "_NULL_", "_anon_",
                                         "_EXPORT_", "_KRB5_", "_ECDH_", "_RENEGOTIATION_INFO_SCSV"};
  return std::string_view(OPENSSL_cipher_name(name.c_str())) != "(NONE)" ||
         std::ranges::any_of(kMarks, [&](std::string_view mark) { return name.contains(mark); });
}

}  // namespace pelton
