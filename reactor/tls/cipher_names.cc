#include "reactor/tls/cipher_names.h"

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

}  // namespace pelton
