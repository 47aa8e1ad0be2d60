// What a start adds to the metadata log so that it says the truth about this node: that it is registered, with its
// addresses and log directories, and not fenced. What it leads: leaders.h.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/registrant.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

std::vector<BrokerRegistration::Endpoint> registered_endpoints(const BrokerConfig& config);

// Adds a registration when the last one is not this node's as it is now. `epoch` = the record's offset
// if it is appended next.
void plan_registration(const CatalogReplay& state, const BrokerShard& here, int64_t epoch,
                       MetadataRecords& records);

}  // namespace pelton::broker
