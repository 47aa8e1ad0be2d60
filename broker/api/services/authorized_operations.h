// The bit sets that tell a client what it may do with a resource.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/security/auth/authorize.h"

namespace pelton::broker {

// Bit n is set when operation n is one that the resource knows and the principal may do it.
int32_t authorized_operations(const Request& request, ResourceType type, std::string_view name);

// Returns no operation at all unless the principal may describe the cluster.
int32_t authorized_cluster_operations(const Request& request);

}  // namespace pelton::broker
