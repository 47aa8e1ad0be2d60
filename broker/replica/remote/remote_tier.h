// RemoteTier is what the parts of tiered storage on one shard share. It exists only if the broker enables tiering.
//
// It outlives its users, and none of its callbacks runs after the event loop has stopped.
#pragma once

#include <string>

namespace pelton::storage {
class ObjectStore;
}

namespace pelton::broker {

class RemoteHealth;
class RemoteMetadata;
struct RemoteBudgets;
struct RemoteQuotas;
struct StoreAccess;

struct RemoteTier {
  storage::ObjectStore& store;
  RemoteMetadata& metadata;
  RemoteHealth& health;
  RemoteQuotas& quotas;  // All shards share the quotas, the budgets and the access.
  RemoteBudgets& budgets;
  StoreAccess& access;
  std::string key_prefix;  // It is rsm.config.key.prefix, which the store does not add by itself.
};

}  // namespace pelton::broker
