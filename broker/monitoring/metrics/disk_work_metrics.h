// The metric families that describe the background work of each disk.
#pragma once

#include <span>

#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_disk_work_metrics(MetricText& out, std::span<const ShardSample* const> shards);

}  // namespace pelton::broker
