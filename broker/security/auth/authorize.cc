#include "broker/security/auth/authorize.h"

#include <algorithm>
#include <string>

#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/audit_log.h"
#include "broker/security/auth/authorizer.h"

namespace pelton::broker {
namespace {

// Returns the authorizer, or null if the request may do everything.
const Authorizer* restricting_authorizer(const Request& request) {
  const Authorizer* authorizer = request.here().authorizer;
  return authorizer == nullptr || authorizer->is_super_user(request.connection()) ? nullptr : authorizer;
}

}  // namespace

bool authorize(const Request& request, Operation operation, ResourceType type, std::string_view resource) {
  BrokerShard& here = request.here();
  if (here.authorizer == nullptr || authorize_quietly(request, operation, type, resource)) return true;
  ++here.counters.denials;
  here.audit->record_denial(request, operation, type, resource);
  return false;
}

bool authorize_quietly(const Request& request, Operation operation, ResourceType type, std::string_view resource) {
  const Authorizer* authorizer = restricting_authorizer(request);
  return authorizer == nullptr ||
         request.here().catalog->acls()->allows(authorizer->client(request.connection()), operation, type, resource);
}

bool authorize_any(const Request& request, Operation operation, ResourceType type) {
  const Authorizer* authorizer = restricting_authorizer(request);
  return authorizer == nullptr ||
         request.here().catalog->acls()->allows_any(authorizer->client(request.connection()), operation, type);
}

std::function<bool(std::string_view)> permission_filter(const Request& request, Operation operation,
                                                        ResourceType type) {
  const Authorizer* authorizer = restricting_authorizer(request);
  if (authorizer == nullptr) return {};
  AclClient client = authorizer->client(request.connection());
  return [acls = request.here().catalog->acls(), principal = std::string(client.principal),
          address = std::string(client.address), without_acls = client.allowed_without_acls, operation,
          type](std::string_view resource) {
    return acls->allows({principal, address, without_acls}, operation, type, resource);
  };
}

bool authorize_broker(const Request& request) {
  const BrokerShard& here = request.here();
  if (here.authorizer != nullptr) {
    return authorize(request, Operation::kClusterAction, ResourceType::kCluster, kClusterResource);
  }
  if (here.config.cluster.has_other_brokers()) return true;
  const ConnectionInfo& from = request.connection();
  bool authenticated = (from.tls != nullptr || from.sasl) && from.principal != ConnectionInfo{}.principal;
  return authenticated && std::ranges::binary_search(parse_super_users(here.config.super_users), from.principal);
}

}  // namespace pelton::broker
