// The metric families of tiered storage. A broker without it has none of them.
#pragma once

#include <span>

#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_remote_metrics(MetricText& out, std::span<const ShardSample* const> shards);

}  // namespace pelton::broker
