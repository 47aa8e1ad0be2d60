// The metrics about the offsets of consumer groups: their lag in offsets and in time, and what retention takes.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <utility>

#include "broker/monitoring/metrics/end_history.h"
#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

// The key is a topic id and a partition.
using EndHistories = std::map<std::pair<Uuid, int32_t>, EndHistory>;

// Adds the samples to `histories`, which afterwards has only their in-sync partitions.
void write_lag_metrics(MetricText& out, std::span<const ShardSample* const> shards, EndHistories& histories);

}  // namespace pelton::broker
