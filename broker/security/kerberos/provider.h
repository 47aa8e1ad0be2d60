// Builds the GSSAPI mechanisms of the listeners from the configuration.
#pragma once

#include <memory>

#include "broker/core/config/broker_config.h"
#include "broker/security/sasl/sasl_setup.h"

namespace pelton::broker::kerberos {

// Applies -Djava.security.krb5.conf. It changes the environment, so call it before any other thread starts.
void select_krb5_conf(const ConfigLayers& layers);

// The provider owns the thread that accepts logins, so it must outlive the event loops of the shards. That thread
// starts with the first login and has no other work, so a keytab on a hung file system delays only Kerberos logins.
std::shared_ptr<const sasl::GssapiProvider> make_provider(const BrokerConfig& config);

}  // namespace pelton::broker::kerberos
