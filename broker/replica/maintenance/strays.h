// What the log directories hold of topics that the catalog does not have: partitions, and lines in the checkpoints.
// Start-up only, before anything is loaded.
#pragma once

#include <string>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/base/result.h"

namespace pelton::broker {

// Brings to stable storage what the start has read or changed (LogDir::settle). A directory where that fails is offline
// from then on; an error when it is that of the metadata log.
Result<void, std::string> settle_log_dirs(BrokerShard& here);

// Renames such partitions, forgets the lines, and brings that to stable storage.
Result<void, std::string> set_strays_aside(BrokerShard& here, const CatalogSnapshot& catalog);

}  // namespace pelton::broker
