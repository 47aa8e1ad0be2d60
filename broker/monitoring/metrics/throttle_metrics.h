// The metric families that show which kinds of requests exceed their quotas.
#pragma once

#include <span>

#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_throttle_metrics(MetricText& out, std::span<const ShardSample* const> shards);

}  // namespace pelton::broker
