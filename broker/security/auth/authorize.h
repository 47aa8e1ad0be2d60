// The only entry point for authorization. Every handler asks here, on whichever shard holds its request.
// Without authorizer.class.name everything is allowed.
#pragma once

#include <functional>
#include <string_view>

#include "broker/core/acl/acl.h"

namespace pelton::broker {

class Request;

// Returns whether the request's principal may do `operation` on the named resource. A denial goes to the audit log.
bool authorize(const Request& request, Operation operation, ResourceType type, std::string_view resource);

// The same without an audit entry. It is for filtering a list, and for the first of two sufficient permissions.
bool authorize_quietly(const Request& request, Operation operation, ResourceType type, std::string_view resource);

// Returns whether the principal may do `operation` on at least one resource of the type.
bool authorize_any(const Request& request, Operation operation, ResourceType type);

// Returns a test of resource names under the present ACLs, which outlives the request and may run on any thread. The
// function is empty if everything is allowed.
std::function<bool(std::string_view resource)> permission_filter(const Request& request, Operation operation,
                                                                 ResourceType type);

// Returns whether the principal may fetch as a replica, which also shows records that are not committed. That needs
// ClusterAction. Without an authorizer, a cluster allows it to every client, as Apache Kafka does, and a single node
// only to an authenticated principal in super.users.
bool authorize_broker(const Request& request);

}  // namespace pelton::broker
