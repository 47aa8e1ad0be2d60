// A member of a cluster has two copies of a replica if the replica left and returned while its log directory was
// offline. See docs/design/replicas.md.
#pragma once

#include <string>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/base/result.h"

namespace pelton::broker {

// Leaves at most one copy of each local replica, and renames the others as strays. It blocks, and runs at startup
// before any log is loaded.
Result<void, std::string> set_stale_copies_aside(BrokerShard& here, const CatalogSnapshot& catalog);

}  // namespace pelton::broker
