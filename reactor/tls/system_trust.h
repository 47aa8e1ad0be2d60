// Finds the certificate authorities that the system trusts. OpenSSL and libcurl know only the paths of the distribution
// that built them, and the tarball takes both libraries to other distributions.
#pragma once

#include <openssl/types.h>

namespace pelton {

// Returns the system's CA bundle if a library's `built_in` path does not exist. Otherwise, or without a bundle, it
// returns null, and the library's default applies.
const char* fallback_ca_bundle(const char* built_in);

// On failure, the reason is in OpenSSL's error queue.
[[nodiscard]] bool trust_system_authorities(SSL_CTX* context);

}  // namespace pelton
