// Verification of a peer's certificate by the rules of Java's PKIX trust manager, where OpenSSL's defaults differ.
#pragma once

#include <vector>

#include "reactor/tls/tls_objects.h"

namespace pelton {

// Makes each of `anchors` a trust anchor of `context`, whether it is a root, an intermediate CA or a peer's own
// certificate. On failure, the reason is in OpenSSL's error queue.
[[nodiscard]] bool add_trust_anchors(SSL_CTX* context, const std::vector<Certificate>& anchors);
// The same for a server, which also tells its clients the names of the anchors.
// The names are sent only if they total at most 32,000 bytes, because Java clients reject larger handshake messages.
[[nodiscard]] bool trust_clients_of(SSL_CTX* context, const std::vector<Certificate>& anchors);

}  // namespace pelton
