#include "tools/cli/restore/restore_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/well_known.h"

namespace pelton::cli::logs {
namespace {

// The lost node may have used further leader epochs and producer ids after its last backup.
constexpr int32_t kSkippedEpochs = 1'000;
constexpr int64_t kSkippedProducerIds = 1'000'000;
// The clock keeps the producer ids of two restores from one backup apart.
constexpr int64_t kProducerIdsPerMs = 1'000;

Outcome<> replay_backup(RestorePlan& plan, const broker::BrokerConfig& config) {
  const storage::BackupHeader& header = plan.backup.header;
  if (header.node_id != config.node_id) {
    return std::unexpected(fmt::format("the backup belongs to another node; set node.id={}", header.node_id));
  }
  if (!config.cluster_id.empty() && config.cluster_id != header.cluster_id) {
    return std::unexpected(
        fmt::format("the backup belongs to another cluster; set pelton.cluster.id={}", header.cluster_id));
  }
  broker::CatalogReplay state(1, config);
  Outcome<> replayed;
  for (int64_t offset = 0; Bytes record : plan.backup.metadata_records) {
    if (replayed) replayed = state.apply(record, offset++);
  }
  if (replayed) replayed = state.check_complete();
  if (!replayed) return std::unexpected("the catalog in the backup is invalid: " + replayed.error());
  plan.catalog = state.snapshot();
  if (plan.catalog->find_partition(broker::kRemoteMetadataTopic, 0) == nullptr ||
      state.next_producer_id() > INT64_MAX - kSkippedProducerIds) {
    return std::unexpected("the catalog in the backup is invalid");
  }
  plan.next_producer_id = std::max(state.next_producer_id() + kSkippedProducerIds, plan.now_ms * kProducerIdsPerMs);
  return {};
}

bool can_be_tiered(const broker::TopicInfo& topic) {
  return !topic.log_config.compact_policy && !holds_broker_state(topic);
}

Outcome<> find_chains(RestorePlan& plan, RestoreBucket& bucket) {
  std::set<PartitionKey> skipped;
  for (const auto& [key, listed] : bucket.partitions()) {
    const broker::TopicInfo* topic = plan.catalog->find(key.first);
    if (topic == nullptr || topic->name != listed.id.topic || topic->partition(key.second) == nullptr ||
        !can_be_tiered(*topic)) {
      plan.skipped.push_back(&listed);
      skipped.insert(key);
    }
  }
  // A partition without objects may have lost them all.
  for (const auto& [name, topic] : plan.catalog->topics()) {
    for (const broker::PartitionInfo& info : topic->partitions) {
      const PartitionKey key{topic->id, info.index};
      if (!can_be_tiered(*topic) || skipped.contains(key)) continue;
      RestoredPartition& partition = plan.partitions[key];
      const storage::HistoryChoice choice(plan.backup.header, partition.before, info.leader_epoch);
      auto chain = bucket.find_chain(key, choice, partition.before.start_offset);
      if (!chain) return std::unexpected(chain.error());
      partition.chain = std::move(*chain);
    }
  }
  return {};
}

Outcome<> place_logs(RestorePlan& plan) {
  for (const auto& [name, topic] : plan.catalog->topics()) {
    for (const broker::PartitionInfo& info : topic->partitions) {
      RestoredPartition& partition = plan.partitions[{topic->id, info.index}];
      const int32_t epoch = std::max(info.leader_epoch, partition.chain.highest_epoch);
      if (epoch > INT32_MAX - (2 * kSkippedEpochs) || !storage::RemotePartition{name, topic->id}.is_valid()) {
        return std::unexpected(fmt::format("{}-{} has an invalid name or leader epoch", name, info.index));
      }
      partition.leader_epoch = epoch + kSkippedEpochs;
      if (!partition.chain.segments.empty()) {
        partition.start_offset = partition.chain.prefix.log_start_offset;
        partition.end_offset = partition.chain.prefix.end_offset;
      } else if (!holds_broker_state(*topic)) {
        partition.start_offset = partition.end_offset = partition.before.end_offset;
      }
    }
  }
  return {};
}

// A group whose offset is outside the restored log would skip new records.
void clamp_committed_offsets(RestorePlan& plan) {
  std::erase_if(plan.backup.offsets, [&](const storage::BackupOffset& committed) {
    const broker::TopicInfo* topic = plan.catalog->find(committed.topic_id);
    return topic == nullptr || topic->partition(committed.index) == nullptr ||
           plan.catalog->find_partition(broker::kOffsetsTopic, committed.coordinator) == nullptr;
  });
  for (storage::BackupOffset& committed : plan.backup.offsets) {
    if (committed.offset < 0) continue;
    const RestoredPartition& partition = plan.partitions.at({committed.topic_id, committed.index});
    const int64_t clamped = std::clamp(committed.offset, partition.start_offset, partition.end_offset);
    if (std::exchange(committed.offset, clamped) == clamped) continue;
    committed.leader_epoch = -1;
    ++plan.moved_offsets;
  }
}

}  // namespace

bool holds_broker_state(const broker::TopicInfo& topic) {
  return topic.internal || topic.name == broker::kRemoteMetadataTopic;
}

Outcome<RestorePlan> plan_restore(RestoreBucket& bucket, storage::Backup backup, const broker::BrokerConfig& config) {
  RestorePlan plan;
  plan.backup = std::move(backup);
  plan.now_ms = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  for (storage::BackupPartition& before : plan.backup.partitions) {
    RestoredPartition& partition = plan.partitions[{before.topic_id, before.index}];
    partition.before = std::move(before);
  }
  Outcome<> done = replay_backup(plan, config);
  if (done) done = bucket.list();
  if (done) done = find_chains(plan, bucket);
  if (done) done = place_logs(plan);
  if (!done) return std::unexpected(done.error());
  clamp_committed_offsets(plan);
  return plan;
}

}  // namespace pelton::cli::logs
