// Verification of client certificates by the rules of Java's PKIX trust manager, where OpenSSL's defaults differ.
#pragma once

#include <vector>

#include "reactor/tls/tls_objects.h"

namespace pelton {

// Makes each of `anchors` a trust anchor of `context`, whether it is a root, an intermediate CA or a client's own
// certificate. On failure, the reason is in OpenSSL's error queue.
[[nodiscard]] bool trust_clients_of(SSL_CTX* context, const std::vector<Certificate>& anchors);

}  // namespace pelton
