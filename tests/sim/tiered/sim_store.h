// One shard's ObjectStore over a SimBucket. It runs on the shard's timers, so it ends with the broker. Only a late
// write arrives after a crash.
#pragma once

#include <memory>

#include "reactor/core/shard.h"
#include "tests/sim/tiered/sim_bucket.h"

namespace pelton::sim {

std::unique_ptr<storage::ObjectStore> open_sim_store(SimBucket& bucket, Shard& shard, MachineId machine);

}  // namespace pelton::sim
