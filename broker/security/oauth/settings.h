// Reads the OAUTHBEARER settings of one listener. It reads the truststore, so it is for startup only.
#pragma once

#include <string>

#include "broker/security/oauth/jwt.h"
#include "broker/security/oauth/key_source.h"
#include "broker/security/sasl/mechanism_settings.h"
#include "reactor/base/result.h"

namespace pelton::broker::oauth {

struct Settings {
  ClaimRules rules;
  KeySource::Options keys;
  bool keys_in_file = false;
};

// Logs a warning for each setting that weakens validation. The error is a sentence for the operator.
Result<Settings, std::string> read_settings(const sasl::MechanismSettings& from);

}  // namespace pelton::broker::oauth
