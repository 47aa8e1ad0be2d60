// CatalogSnapshot: what the cluster's metadata says at one metadata offset; immutable, shared by every
// shard. Made only by replaying metadata records (replay.h); the writer publishes new ones.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/config_resource.h"
#include "broker/core/config/config_size.h"
#include "broker/core/metadata/broker_info.h"
#include "broker/core/metadata/persistent_map.h"
#include "reactor/base/uuid.h"
#include "reactor/core/shard.h"
#include "storage/file/log_config.h"

namespace pelton::broker {

class AclStore;      // acl/acl_store.h
class ClientQuotas;  // client_quotas.h
class ScramUsers;    // scram_users.h
class TokenStore;    // token_store.h

// What only a cluster of several nodes says of a partition.
struct PartitionExtra {
  std::vector<int32_t> removing_replicas;
  std::vector<int32_t> adding_replicas;
  std::vector<int32_t> eligible_leader_replicas;
  std::vector<int32_t> last_known_elr;
  std::vector<Uuid> directories;  // of all replicas
  int8_t leader_recovery_state = 0;
};

struct PartitionInfo {
  int32_t index = 0;
  int32_t leader = -1;           // broker id as persisted
  int32_t leader_epoch = 0;
  int32_t partition_epoch = 0;
  std::vector<int32_t> replicas;
  std::vector<int32_t> isr;
  Uuid directory;                // The log directory of this broker's replica, or else of the first replica.
  std::shared_ptr<const PartitionExtra> extra;  // nullptr: nothing more is said
  ShardId shard = 0;             // not persisted: placement of this process
};

struct TopicInfo {
  std::string name;
  Uuid id;
  bool internal = false;         // __consumer_offsets, __transaction_state, ...
  std::vector<PartitionInfo> partitions;              // by index
  ConfigTexts config;                                 // overrides set on the topic
  storage::LogConfig log_config;                      // overrides over the broker's defaults
  TopicReplication replication;

  // By any index, as requests name them; null when there is none.
  const PartitionInfo* partition(int32_t index) const;
};

// The topics in which a snapshot differs from an older one. They live as long as both snapshots do.
struct TopicChanges {
  std::vector<const TopicInfo*> changed;  // new ones included, as they are now
  std::vector<const TopicInfo*> removed;  // as they were; a name that came again under another id is in both
};

using TopicsByName = PersistentMap<std::string, std::shared_ptr<const TopicInfo>>;
// A resource that sets no key has no entry.
using ConfigsByResource = PersistentMap<ConfigResource, std::shared_ptr<const ConfigTexts>>;

class CatalogSnapshot {
 public:
  // What is other than in `before` (null: nothing was there). Costs as much as has changed when `before` is the
  // snapshot that was made right before this one, else a comparison of two pointers for every topic.
  TopicChanges changes_since(const CatalogSnapshot* before) const;
  const TopicInfo* find(std::string_view name) const;
  const TopicInfo* find(Uuid id) const;
  const PartitionInfo* find_partition(std::string_view topic, int32_t index) const;
  // Sorted by name.
  const TopicsByName& topics() const { return by_name_; }
  // Returns the number of partitions of all topics.
  size_t partition_count() const { return partition_count_; }
  // Returns the registered brokers, fenced ones included. It is never null, and keeps its address until it changes.
  const std::shared_ptr<const BrokersById>& brokers() const { return brokers_; }
  const BrokerInfo* find_broker(int32_t id) const {
    auto found = brokers_->find(id);
    return found == brokers_->end() ? nullptr : &found->second;
  }
  // Finalized feature levels as the log says, whatever this broker can do with them.
  const std::map<std::string, int16_t, std::less<>>& features() const { return features_; }
  // Returns 0 for a feature that is not finalized.
  int16_t feature_level(std::string_view name) const {
    auto found = features_.find(name);
    return found == features_.end() ? int16_t{0} : found->second;
  }
  // The broker's configuration with what is dynamic in it; never null.
  const std::shared_ptr<const BrokerConfig>& broker_config() const { return broker_config_; }
  // Returns the dynamic configuration of all resources.
  const ConfigsByResource& configs() const { return configs_; }
  // Returns null if the resource sets no key.
  const ConfigTexts* find_config(ConfigResourceType type, std::string_view name) const;
  // These are never null. A store that has not changed since the previous snapshot keeps its address.
  const std::shared_ptr<const AclStore>& acls() const { return acls_; }
  const std::shared_ptr<const ScramUsers>& scram_users() const { return scram_users_; }
  const std::shared_ptr<const TokenStore>& tokens() const { return tokens_; }
  const std::shared_ptr<const ClientQuotas>& client_quotas() const { return client_quotas_; }
  // Of all resources, topics among them.
  ConfigTotals config_totals() const { return config_totals_; }
  // The offset after the last metadata record in it.
  int64_t end_offset() const { return end_offset_; }

 private:
  friend class CatalogReplay;
  TopicChanges compare(const CatalogSnapshot* before) const;
  // These three build a snapshot. `previous` may be null, and must live until the snapshot is complete.
  void start_from(const CatalogSnapshot* previous);
  void set_topic(std::shared_ptr<const TopicInfo> topic);
  void remove_topic(Uuid id);
  // Returns the topic's state so far. A second change of one topic outdates changed_ and removed_.
  const TopicInfo* begin_change(Uuid id);
  TopicsByName by_name_;
  PersistentMap<Uuid, std::shared_ptr<const TopicInfo>> by_id_;
  size_t partition_count_ = 0;
  std::shared_ptr<const BrokersById> brokers_ = std::make_shared<BrokersById>();
  std::map<std::string, int16_t, std::less<>> features_;
  std::shared_ptr<const BrokerConfig> broker_config_;
  ConfigsByResource configs_;
  std::shared_ptr<const AclStore> acls_;
  std::shared_ptr<const ScramUsers> scram_users_;
  std::shared_ptr<const TokenStore> tokens_;
  std::shared_ptr<const ClientQuotas> client_quotas_;
  ConfigTotals config_totals_;
  int64_t end_offset_ = 0;
  // The snapshot before, by its address alone: whoever compares holds one that is older than this, so an equal
  // address is the same snapshot. And what has changed since.
  const CatalogSnapshot* previous_ = nullptr;
  std::vector<std::shared_ptr<const TopicInfo>> changed_;
  std::vector<std::shared_ptr<const TopicInfo>> removed_;
};

}  // namespace pelton::broker
