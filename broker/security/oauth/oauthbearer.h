// The OAUTHBEARER mechanism (RFC 7628), for signed JSON Web Tokens.
#pragma once

#include <memory>
#include <string>

#include "broker/security/sasl/mechanism.h"
#include "broker/security/sasl/mechanism_settings.h"
#include "reactor/base/result.h"

namespace pelton::broker::oauth {

// This is a sasl::MechanismFactory. It fails if a key file is unusable. It does not wait for a key server, so that an
// outage of the identity provider cannot keep the broker and its other listeners down.
Result<std::shared_ptr<const sasl::Mechanism>, std::string> make_oauthbearer(const sasl::MechanismSettings& settings);

}  // namespace pelton::broker::oauth
