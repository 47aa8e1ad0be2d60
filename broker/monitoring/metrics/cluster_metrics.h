// The metric families of membership and replication. On a single node, only the count of leaders has samples.
#pragma once

#include <span>

#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_cluster_metrics(MetricText& out, std::span<const ShardSample* const> shards);

}  // namespace pelton::broker
