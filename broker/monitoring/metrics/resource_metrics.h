// The metric families that describe the disk space, memory and CPU time that are available to the broker.
#pragma once

#include <span>

#include "broker/monitoring/metrics/disk_sampler.h"
#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/shard_sample.h"

namespace pelton::broker {

void write_disk_metrics(MetricText& out, std::span<const DiskSample> disks);
void write_limit_metrics(MetricText& out, const ProcessSample& process);

}  // namespace pelton::broker
