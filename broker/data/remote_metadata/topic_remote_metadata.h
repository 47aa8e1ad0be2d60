// TopicRemoteMetadata implements RemoteMetadata on __remote_log_metadata, which it creates for the first tiered topic.
//
// Each shard replays the metadata partitions that it needs by itself, so the shards share no segments. It sees its own
// records at once, and polls for those of other brokers.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/metadata/change_walk.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/data/remote_metadata/metadata_publisher.h"

namespace pelton::broker {

class ControllerClient;
class RemoteHealth;

class TopicRemoteMetadata final : public RemoteMetadata, public MetadataListener {
 public:
  // `controllers` may be completed later, before the first catalog.
  TopicRemoteMetadata(BrokerShard& here, PeerShard& peers, const Sharded<ControllerClient>& controllers,
                      const Sharded<LocalLeader>& leaders, RemoteHealth& health, const CatalogFreshness& freshness,
                      std::atomic<bool>& updating_snapshot);

  [[nodiscard]] const storage::RemoteSegments* segments(ReplicaKey key) const override;
  [[nodiscard]] bool is_current(ReplicaKey key) const override;
  [[nodiscard]] std::string obstacle() const override;
  void add_listener(RemoteMetadataListener& listener) override { listeners_.push_back(&listener); }
  void publish(const storage::RemotePartition& partition, storage::RemoteSegment segment, Published done) override;
  void catch_up(ReplicaKey key, Published done) override { publisher_.await_replay(key, std::move(done)); }
  [[nodiscard]] std::vector<storage::RemotePartition> deleted_partitions() const override;

  void on_catalog_applied(BrokerShard& here) override;

 private:
  [[nodiscard]] MetadataReplay& replay_of(ReplicaKey key) const;
  // Returns whether the replays have started over.
  bool use_topic(const TopicInfo* topic);
  void on_partition_changed(const TopicInfo& topic, const PartitionInfo& partition);
  void start_polling();
  void on_round_ended(int32_t index, const std::set<ReplicaKey>& changed);
  void poll();
  void create_topic();

  BrokerShard& here_;
  const Sharded<ControllerClient>& controllers_;
  PartitionClient source_;
  PartitionClient producer_;  // It has its own connections, so that a write which waits delays no read.
  ReplaySnapshots snapshots_;
  MetadataReplay::Context context_;
  MetadataPublisher publisher_;
  std::vector<std::unique_ptr<MetadataReplay>> replays_;  // There is one for each partition of the metadata topic.
  std::vector<RemoteMetadataListener*> listeners_;
  ChangeWalk changes_;
  bool in_use_ = false;  // The catalog has had a tiered topic.
  uint64_t creation_attempts_ = 0;
  Timer poll_ = Timer::bind<&TopicRemoteMetadata::poll>(this);
};

}  // namespace pelton::broker
