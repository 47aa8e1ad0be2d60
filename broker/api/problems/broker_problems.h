// The problems of a broker that belong to no single partition. These functions only read.
#pragma once

#include <cstddef>

#include "broker/api/problems/disk_probes.h"
#include "broker/api/problems/problem_list.h"

namespace pelton::broker {

struct BrokerShard;

// `index` is a position in LogDirs::places().
void check_log_directory(const BrokerShard& here, size_t index, const DiskProbe& probe, ProblemList& problems);
// Checks the membership, the listeners and the producer budget. It must run on kCatalogShard.
void check_process(const BrokerShard& here, ProblemList& problems);
// Checks one shard's coordinators and memory budgets.
void check_shard(const BrokerShard& here, ProblemList& problems);

}  // namespace pelton::broker
