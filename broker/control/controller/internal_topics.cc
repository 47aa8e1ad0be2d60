#include "broker/control/controller/internal_topics.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

namespace pelton::broker {
namespace {

constexpr int32_t kMinSegmentBytes = 1 << 20;  // This is the lowest valid segment.bytes.

struct InternalTopic {
  std::string_view name;
  int32_t partitions = 0;
  int32_t replication_factor = 0;
  int32_t segment_bytes = 0;
  std::string_view compression = "producer";
  std::optional<int32_t> min_isr;  // A topic that sets it also forbids unclean elections.
  bool compacted = true;           // Otherwise only the topic's coordinator deletes records.
};

auto internal_topics(const BrokerConfig& config) {
  return std::to_array<InternalTopic>({
      {.name = kOffsetsTopic,
       .partitions = config.offsets_topic_num_partitions,
       .replication_factor = config.cluster.offsets_replication_factor,
       .segment_bytes = config.offsets_topic_segment_bytes},
      {.name = kTransactionsTopic,
       .partitions = config.transactions.log_partitions,
       .replication_factor = config.cluster.transaction_replication_factor,
       .segment_bytes = config.transactions.log_segment_bytes,
       .compression = "uncompressed",
       .min_isr = config.cluster.transaction_min_isr},
      {.name = kShareStateTopic,
       .partitions = config.share_state.partitions,
       .replication_factor = config.share_state.replication_factor,
       .segment_bytes = config.share_state.segment_bytes,
       .min_isr = config.share_state.min_isr,
       .compacted = false},
  });
}

NewTopic remote_metadata_topic(const RemoteConfig& config) {
  NewTopic topic{.name = std::string(kRemoteMetadataTopic), .partitions = config.metadata_partitions};
  topic.replication_factor = static_cast<int16_t>(config.metadata_replication_factor);
  topic.configs = {
      {"cleanup.policy", "delete"},
      {"retention.ms", std::to_string(config.metadata_retention_ms)},
      {"retention.bytes", "-1"},
      {"flush.messages", "1"},
      {"remote.storage.enable", "false"},
      {"min.insync.replicas", std::to_string(std::min(config.metadata_min_isr, config.metadata_replication_factor))},
      {"unclean.leader.election.enable", "false"}};
  return topic;
}

}  // namespace

std::optional<NewTopic> internal_topic(std::string_view name, const BrokerConfig& config) {
  if (name == kRemoteMetadataTopic && config.remote.enabled) return remote_metadata_topic(config.remote);
  const auto table = internal_topics(config);
  const auto* row = std::ranges::find(table, name, &InternalTopic::name);
  if (row == table.end()) return std::nullopt;
  const bool replicated = config.cluster.has_other_brokers();
  NewTopic topic{.name = std::string(name), .partitions = row->partitions};
  if (replicated) topic.replication_factor = static_cast<int16_t>(row->replication_factor);
  topic.configs = {{"cleanup.policy", row->compacted ? "compact" : "delete"},
                   {"compression.type", std::string(row->compression)}};
  if (!row->compacted) {
    topic.configs.emplace_back("retention.ms", "-1");
    topic.configs.emplace_back("retention.bytes", "-1");
  }
  if (row->min_isr) {
    topic.configs.emplace_back("min.insync.replicas", std::to_string(replicated ? *row->min_isr : 1));
    topic.configs.emplace_back("unclean.leader.election.enable", "false");
  }
  topic.configs.emplace_back(row->segment_bytes < kMinSegmentBytes ? "internal.segment.bytes" : "segment.bytes",
                             std::to_string(row->segment_bytes));
  return topic;
}

}  // namespace pelton::broker
