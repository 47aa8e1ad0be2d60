#include "broker/data/remote_metadata/topic_remote_metadata.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/remote/remote_health.h"
#include "reactor/base/duration.h"
#include "storage/remote/remote_record.h"

namespace pelton::broker {
namespace {

constexpr int64_t kMetadataPollMs = 500;
constexpr uint64_t kCreationAttemptsPerReport = 30;

// A single node refuses to add partitions to the topic, but the controllers of a cluster do not. Added partitions stay
// unused, because the count determines where the existing records are.
int32_t count_used_partitions(const BrokerConfig& config, const TopicInfo& topic) {
  const auto count = static_cast<int32_t>(topic.partitions.size());
  return config.cluster.has_other_brokers() ? std::min(count, config.remote.metadata_partitions) : count;
}

}  // namespace

TopicRemoteMetadata::TopicRemoteMetadata(BrokerShard& here, PeerShard& peers,
                                         const Sharded<ControllerClient>& controllers,
                                         const Sharded<LocalLeader>& leaders, RemoteHealth& health,
                                         const CatalogFreshness& freshness, std::atomic<bool>& updating_snapshot)
    : here_(here),
      controllers_(controllers),
      source_(here, peers, leaders),
      producer_(here, peers, leaders),
      snapshots_(here, source_, updating_snapshot),
      context_{here, source_, freshness, snapshots_},
      publisher_(context_, producer_,
                 [this](int32_t index) { return replays_[static_cast<size_t>(index)]->catch_up(); }),
      changes_(here.shard.loop().budget(), ChangeWalk::Scope::kTopics,
               std::bind_front(&TopicRemoteMetadata::on_partition_changed, this)) {
  context_.on_round_ended = [this](int32_t index, const auto& changed) { on_round_ended(index, changed); };
  context_.on_snapshot_updated = [this] {
    for (auto& replay : replays_) replay->update_snapshot();
  };
  context_.report = [&health](const std::string& problem) { health.report_error(RemoteActivity::kMetadata, problem); };
}

MetadataReplay& TopicRemoteMetadata::replay_of(ReplicaKey key) const {
  const int32_t index = storage::remote_metadata_partition(key.topic_id, key.index, context_.used_partitions);
  return *replays_[static_cast<size_t>(index)];
}

const storage::RemoteSegments* TopicRemoteMetadata::segments(ReplicaKey key) const {
  if (replays_.empty()) return nullptr;
  MetadataReplay& replay = replay_of(key);
  replay.activate();
  return replay.segments(key);
}

bool TopicRemoteMetadata::is_current(ReplicaKey key) const {
  return segments(key) != nullptr && replay_of(key).is_current(key);
}

std::string TopicRemoteMetadata::obstacle() const {
  if (replays_.empty() && creation_attempts_ >= kCreationAttemptsPerReport) {
    return fmt::format(
        "{} could not be created; check rlmm.config.remote.log.metadata.topic.replication.factor and the broker's log",
        kRemoteMetadataTopic);
  }
  for (size_t index = 0; index < replays_.size(); ++index) {
    if (replays_[index]->failure().empty()) continue;
    return fmt::format("{}-{} {}; bring that partition online", kRemoteMetadataTopic, index,
                       replays_[index]->failure());
  }
  return {};
}

void TopicRemoteMetadata::publish(const storage::RemotePartition& partition, storage::RemoteSegment segment,
                                  Published done) {
  publisher_.publish(partition, std::move(segment), std::move(done));
}

std::vector<storage::RemotePartition> TopicRemoteMetadata::deleted_partitions() const {
  std::vector<storage::RemotePartition> deleted;
  for (const auto& replay : replays_) replay->deleted_partitions(deleted);
  return deleted;
}

void TopicRemoteMetadata::on_catalog_applied(BrokerShard& here) {
  if (here.catalog == context_.catalog) return;
  // use_topic() still reads the previous catalog.
  const auto before = std::exchange(context_.catalog, here.catalog);
  if (use_topic(here.catalog->find(kRemoteMetadataTopic))) changes_.skip_to(nullptr);
  changes_.follow(here.catalog);
  start_polling();
}

void TopicRemoteMetadata::start_polling() {
  if ((in_use_ || !replays_.empty()) && !poll_.active()) here_.start_timer(poll_, 0);
}

bool TopicRemoteMetadata::use_topic(const TopicInfo* topic) {
  if (topic != nullptr && topic->partitions.empty()) topic = nullptr;
  const TopicInfo* before = std::exchange(context_.topic, topic);
  if (before == topic) return false;
  const bool same_topic = before != nullptr && topic != nullptr && before->id == topic->id;
  if (!same_topic) {
    if (before != nullptr)
      context_.report(fmt::format("{} has been deleted, so its remote segments are unknown", kRemoteMetadataTopic));
    publisher_.abandon();
    replays_.clear();
    creation_attempts_ = 0;
    if (topic == nullptr) return true;
    context_.used_partitions = count_used_partitions(here_.config, *topic);
  }
  while (replays_.size() < topic->partitions.size())
    replays_.push_back(std::make_unique<MetadataReplay>(context_, static_cast<int32_t>(replays_.size())));
  for (auto& replay : replays_) replay->on_topic_changed();
  return !same_topic;
}

void TopicRemoteMetadata::on_partition_changed(const TopicInfo& topic, const PartitionInfo& partition) {
  if (topic.log_config.remote_storage && !std::exchange(in_use_, true)) start_polling();
  if (replays_.empty()) return;
  const bool may_have_segments = topic.log_config.remote_storage || topic.log_config.remote_delete_on_disable;
  const ReplicaKey key{topic.id, partition.index};
  MetadataReplay& replay = replay_of(key);
  replay.on_partition_changed(key);
  if (may_have_segments && is_on_shard(here_, partition) && !replay.is_current(key)) replay.catch_up();
}

void TopicRemoteMetadata::on_round_ended(int32_t index, const std::set<ReplicaKey>& changed) {
  for (ReplicaKey key : changed) {
    for (RemoteMetadataListener* listener : listeners_) listener->on_remote_segments_changed(key);
  }
  publisher_.on_round_completed(index, replays_[static_cast<size_t>(index)]->completed_round());
}

void TopicRemoteMetadata::poll() {
  if (here_.stopping) return;
  here_.start_timer(poll_, ns_of_ms(kMetadataPollMs));
  if (replays_.empty() && in_use_ && here_.shard.id() == kCatalogShard) create_topic();
  for (auto& replay : replays_) replay->poll();
  publisher_.poll();
}

void TopicRemoteMetadata::create_topic() {
  if (++creation_attempts_ % kCreationAttemptsPerReport == 0) context_.report(obstacle());
  controllers_[kCatalogShard].create_own_topic({std::string(kRemoteMetadataTopic), {}});
}

}  // namespace pelton::broker
