// A server's rules for session tickets. OpenSSL checks no certificate when it resumes a session, and TLS 1.3 renews the
// ticket at each resumption, so a session would otherwise outlive its client's certificate for any length of time.
#pragma once

#include "reactor/tls/tls_objects.h"

namespace pelton {

// Makes the server ignore a ticket once a certificate that its client sent has expired, and issue no ticket to a client
// with a large certificate. In both cases the client's next connection has a full handshake. The function sets the
// context's callback for certificate verification.
void limit_session_tickets(SSL_CTX* context);

}  // namespace pelton
