#include "reactor/tls/system_trust.h"

#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <unistd.h>

#include <array>
#include <cstdlib>

namespace pelton {

const char* fallback_ca_bundle(const char* built_in) {
  constexpr std::array kBundles = {
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora and Amazon Linux
      "/etc/ssl/ca-bundle.pem",                             // SUSE
      "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Arch and Gentoo
  };
  if (built_in == nullptr || ::access(built_in, F_OK) == 0) return nullptr;
  for (const char* bundle : kBundles)
    if (::access(bundle, R_OK) == 0) return bundle;
  return nullptr;
}

bool trust_system_authorities(SSL_CTX* context) {
  // SSL_CERT_FILE and SSL_CERT_DIR restrict the trust, so nothing may be added to them.
  bool overridden = ::secure_getenv(X509_get_default_cert_file_env()) != nullptr ||
                    ::secure_getenv(X509_get_default_cert_dir_env()) != nullptr;
  const char* bundle = overridden ? nullptr : fallback_ca_bundle(X509_get_default_cert_area());
  if (bundle != nullptr) return SSL_CTX_load_verify_file(context, bundle) == 1;
  return SSL_CTX_set_default_verify_paths(context) == 1;
}

}  // namespace pelton
