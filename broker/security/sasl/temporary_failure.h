// A failure of a login that may succeed when the client tries again.
//
// Clients treat SASL_AUTHENTICATION_FAILED as fatal, but retry after a closed connection. Such a failure therefore has
// no message, and the connection closes without a response.
#pragma once

#include <string>
#include <utility>

#include "broker/security/sasl/mechanism.h"

namespace pelton::broker::sasl {

inline Step temporary_failure(std::string reason) {
  Step step;
  step.reason = std::move(reason);
  return step;
}

}  // namespace pelton::broker::sasl
