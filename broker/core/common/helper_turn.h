// For whom a job of the helper threads is: the client of a connection, by its address.
#pragma once

#include <functional>
#include <string>

#include "broker/core/common/connection_info.h"
#include "reactor/workers/helper_turns.h"

namespace pelton::broker {

inline HelperTurn turn_of(const ConnectionInfo& connection, uint64_t cost_ns = HelperTurn::kUnknownNs) {
  return {.client = connection.id, .address = std::hash<std::string>()(connection.client.host), .cost_ns = cost_ns};
}

}  // namespace pelton::broker
