// The metric families that describe the progress and the findings of the log verifier.
#pragma once

#include <span>

#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_verifier_metrics(MetricText& out, std::span<const ShardSample* const> shards);

}  // namespace pelton::broker
