// The GSSAPI mechanism, which runs each step of an Acceptor on a worker thread.
#pragma once

#include <memory>

#include "broker/security/kerberos/acceptor.h"
#include "broker/security/sasl/mechanism.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker::kerberos {

// The workers must outlive the event loops of the shards.
std::shared_ptr<const sasl::Mechanism> make_gssapi(AcceptorSettings settings, HelperThreads& workers);

}  // namespace pelton::broker::kerberos
