// The metric families that describe topics and their partitions.
#pragma once

#include <span>

#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_topic_metrics(MetricText& out, std::span<const ShardSample* const> shards);
void write_partition_metrics(MetricText& out, std::span<const ShardSample* const> shards);

}  // namespace pelton::broker
