#include "broker/monitoring/metrics/topic_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <vector>

namespace pelton::broker {
namespace {

struct TopicTotal {
  const TopicInfo* topic;
  TopicTraffic traffic;
};

// A topic that is being created or deleted is omitted. A sum over only some shards would look like a counter reset.
std::vector<TopicTotal> sum_topics(std::span<const ShardSample* const> shards) {
  std::vector<TopicTotal> totals;
  const ShardSample& first = *shards.front();
  if (first.catalog == nullptr) return totals;
  auto topic = first.catalog->topics().begin();
  for (size_t i = 0; i < first.topics.size(); ++i, ++topic) {
    if (!std::ranges::all_of(shards, [i](const ShardSample* shard) { return shard->topics[i].has_value(); })) continue;
    TopicTotal& total = totals.emplace_back(topic->second.get());
    for (const ShardSample* shard : shards) total.traffic += *shard->topics[i];
  }
  return totals;
}

}  // namespace

void write_topic_metrics(MetricText& out, std::span<const ShardSample* const> shards) {
  const std::vector<TopicTotal> topics = sum_topics(shards);
  TopicTraffic broker;
  for (const ShardSample* shard : shards) broker += shard->traffic;
  auto write = [&](std::string_view name, std::string_view what, uint64_t TopicTraffic::* counter) {
    out.counter(fmt::format("kafka_{}_total", name), fmt::format("{}, in all topics.", what));
    out.sample({}, broker.*counter);
    out.counter(fmt::format("kafka_topic_{}_total", name), fmt::format("{}, by topic.", what));
    for (const TopicTotal& each : topics) out.sample({{"topic", each.topic->name}}, each.traffic.*counter);
  };
  write("in_bytes", "Bytes of record batches appended", &TopicTraffic::bytes_in);
  write("in_records", "Records appended", &TopicTraffic::records_in);
  write("out_bytes", "Bytes of record batches in fetch responses", &TopicTraffic::bytes_out);
  write("out_records", "Offsets covered by fetch responses", &TopicTraffic::records_out);

  // Every broker of a cluster knows all topics. Each counts what it leads, so that the sum over the brokers is right.
  const ShardSample& first = *shards.front();
  auto leads = [&](const PartitionInfo& partition) {
    return !first.membership || partition.leader == first.catalog->broker_config()->node_id;
  };
  out.gauge("kafka_topic_partitions", "Partitions of the topic. In a cluster, those that this broker leads.");
  for (const TopicTotal& each : topics)
    out.sample({{"topic", each.topic->name}}, int64_t{std::ranges::count_if(each.topic->partitions, leads)});
  const uint64_t count = first.catalog != nullptr ? first.catalog->topics().size() : 0;
  uint64_t led = count;
  if (first.membership) {
    for (const auto& [name, topic] : first.catalog->topics()) {
      if (topic->partitions.empty() || !leads(topic->partitions.front())) --led;
    }
  }
  out.gauge("kafka_topics",
            "Topics, including internal ones. In a cluster, those whose partition 0 this broker leads.");
  out.sample({}, led);
  out.gauge("pelton_metrics_topics_left_out", "Topics omitted from this scrape because of its size limit.");
  out.sample({}, count - first.topics.size());
}

void write_partition_metrics(MetricText& out, std::span<const ShardSample* const> shards) {
  auto write = [&](std::string_view family, std::string_view help, auto PartitionSample::* value,
                   bool leaders_only = false) {
    out.gauge(family, help);
    for (const ShardSample* shard : shards) {
      for (const PartitionSample& each : shard->partitions) {
        if (leaders_only && !each.leads) continue;
        out.sample({{"topic", each.topic}, {"partition", fmt::format_int(each.index).c_str()}}, each.*value);
      }
    }
  };
  write("kafka_log_size_bytes", "Total size of the partition's segment files.", &PartitionSample::bytes);
  write("kafka_log_start_offset", "The first offset of a partition.", &PartitionSample::log_start);
  write("kafka_log_end_offset", "Offset of the next record to be appended to the partition.",
        &PartitionSample::log_end);
  write("kafka_high_watermark", "The offset that consumers may read up to.", &PartitionSample::high_watermark);
  write("kafka_last_stable_offset", "The offset that read_committed consumers may read up to.",
        &PartitionSample::last_stable);
  write("kafka_topic_partition_current_offset", "The partition's high watermark, under kafka_exporter's name.",
        &PartitionSample::high_watermark, /*leaders_only=*/true);
  write("pelton_listed_end_offset", "The highest offset at which a consumer without a commit may have started.",
        &PartitionSample::listed_end, /*leaders_only=*/true);
}

}  // namespace pelton::broker
