// Sets the permission of a test's client on one resource, including one that could not be undone through DeleteAcls.
#pragma once

#include <utility>

#include "broker/core/acl/acl_store.h"
#include "proto/messages/metadata_records.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::test {

// Call it before start(). Every resource is open until an ACL applies to it.
inline void enable_authorizer(ServedBroker& broker) {
  broker.config.authorizer = true;
  broker.config.allow_everyone_if_no_acl = true;
}

// Replaces the ACL of the previous call. The shards share one store, and all of them run on the test's thread.
inline void allow_loopback_only(ServedBroker& broker, ResourceType type, std::string_view name, Operation operation) {
  const_cast<AclStore&>(*broker.server->shard(0).catalog->acls())
      .apply(proto::AccessControlEntryRecord{.resource_type = std::to_underlying(type),
                                             .resource_name = name,
                                             .pattern_type = std::to_underlying(PatternType::kLiteral),
                                             .principal = kEveryPrincipal,
                                             .host = "127.0.0.0/8",
                                             .operation = std::to_underlying(operation),
                                             .permission_type = std::to_underlying(Permission::kAllow)});
}

inline void allow_on_cluster_only(ServedBroker& broker, Operation operation) {
  allow_loopback_only(broker, ResourceType::kCluster, kClusterResource, operation);
}

}  // namespace pelton::broker::test
