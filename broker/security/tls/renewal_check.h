// Checks a renewed certificate before it replaces the present one. A renewal can reach all brokers at once and without
// an operator, so a wrong certificate would lock every client out.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/ssl_texts.h"
#include "reactor/base/result.h"
#include "reactor/tls/tls_context.h"

namespace pelton::broker {

// Returns the Unix time until which `next` has to wait, if its certificate is not valid yet and the present one is
// valid. The contexts may be null.
std::optional<int64_t> renewal_deferred_until(const TlsContext* now, const TlsContext* next);

// Returns a client context with a listener's certificate and truststore, or null unless a provider supplies the former.
// It blocks.
std::shared_ptr<const TlsContext> context_for_renewal_check(const SslTexts& texts);

// Fails if the present certificate comes from a provider, has not expired and passes a check that its successor fails.
// Both are client contexts, or null. All listeners and outgoing connections with the same stores get the same result.
Result<void, std::string> check_renewal(const TlsContext* now, const TlsContext* next, const SslTexts& texts,
                                        const BrokerConfig& config);

}  // namespace pelton::broker
