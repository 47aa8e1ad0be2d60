// The metric families of share groups: delivery on the partition leaders, and the progress that the share coordinators
// have stored.
#pragma once

#include <span>

#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_share_metrics(MetricText& out, std::span<const ShardSample* const> shards, const HighWatermarks& ends);

}  // namespace pelton::broker
