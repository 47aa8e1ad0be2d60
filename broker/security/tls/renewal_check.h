// Checks a renewed certificate that a config provider supplies. Such a renewal reaches all brokers at once and without
// an operator, so a wrong certificate would lock every client out. The functions compute, so shards must not call them.
#pragma once

#include <memory>
#include <string>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/ssl_texts.h"
#include "reactor/base/result.h"
#include "reactor/tls/tls_context.h"

namespace pelton::broker {

// Returns a client context with a listener's certificate and truststore, or null unless a provider supplies the former.
std::shared_ptr<const TlsContext> context_for_renewal_check(const SslTexts& texts);

// Fails if the present certificate has not expired and passes a check that its successor fails. Both are client
// contexts, or null. All listeners and outgoing connections with the same stores get the same result.
Result<void, std::string> check_renewal(const TlsContext* now, const TlsContext* next, const SslTexts& texts,
                                        const BrokerConfig& config);

}  // namespace pelton::broker
