// The SASL settings of the listeners, as one shard uses them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/security/sasl/mechanism.h"

namespace pelton::broker::sasl {

struct EnabledMechanism {
  std::string name;  // For example "SCRAM-SHA-256".
  std::shared_ptr<const Mechanism> mechanism;
  int64_t max_session_ms = 0;  // connections.max.reauth.ms; 0 or less is no limit.
};

// It never changes. A connection keeps it for the time of one authentication.
struct ListenerSasl {
  std::vector<EnabledMechanism> mechanisms;
  std::vector<std::string> skipped;  // The configuration lists these mechanisms, but they are not supported.
  std::string gssapi_error;          // It is the reason if the configuration lists GSSAPI, but it is not offered.
};

}  // namespace pelton::broker::sasl
