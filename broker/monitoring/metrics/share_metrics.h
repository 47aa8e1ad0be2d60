// The metric families of share groups: delivery on the partition leaders, and the progress that the share coordinators
// have stored.
//
// The lag of a share partition comes from the table of its share coordinator, and the high watermark of a local
// replica. The partition's leader holds delivery state only after a member has fetched, so it would miss a group
// without members after a restart or a change of leader.
#pragma once

#include <span>

#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_share_metrics(MetricText& out, std::span<const ShardSample* const> shards, const ReadableRanges& ranges);

}  // namespace pelton::broker
