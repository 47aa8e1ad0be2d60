// Tests a TLS context with a handshake in memory. That takes milliseconds, so it must not run on a shard.
#pragma once

#include <string>

#include "reactor/base/result.h"
#include "reactor/tls/tls_context.h"

namespace pelton::broker {

// Succeeds if a client that speaks only `version` and accepts any certificate and cipher can complete a handshake.
// The server requests a client certificate if it is configured to, but does not insist, because the broker has none
// that its truststore must accept. The error is OpenSSL's reason.
Result<void, std::string> probe_handshake(const TlsContext& context, int version);

}  // namespace pelton::broker
