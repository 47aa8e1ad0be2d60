// Planning of topic changes: what is asked, held against the catalog's state, gives metadata records or
// an error code. Pure functions of their arguments, with Apache Kafka's rules and codes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/topic_keys.h"
#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/topic_name.h"
#include "broker/core/shard/broker_shard.h"
#include "proto/messages/error_code.h"

namespace pelton::broker {

class RemovedTopics;

// Partitions that one request may add.
inline constexpr int64_t kMaxPartitionsPerRequest = 10'000;

// The node that becomes every partition's only replica, and its log directories: each new partition goes to the one
// that has the fewest.
struct ReplicaHome {
  int32_t node_id = 1;
  std::vector<Uuid> directories;  // They are online and not cordoned. One that hangs is listed only if all do.
  bool cordoned = false;          // all that are online are: it takes no partition
  const RemovedTopics* removed = nullptr;
  int64_t max_partitions = INT64_MAX;
};

ReplicaHome replica_home(const BrokerShard& here, const RemovedTopics& removed);

struct ManualAssignment {
  int32_t partition = 0;
  std::vector<int32_t> brokers;
};

struct NewTopic {
  std::string name;
  int32_t partitions = -1;          // -1: the broker's default
  int16_t replication_factor = -1;  // -1: the broker's default
  std::vector<ManualAssignment> assignments;
  std::vector<std::pair<std::string, std::optional<std::string>>> configs;
};

struct TopicOutcome {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  std::string message;  // empty without an error
  Uuid id;
  int32_t partitions = -1;
  int32_t added_partitions = 0;
  int16_t replication_factor = -1;
  TopicOverrides config;
};

TopicOutcome refuse_topic(proto::ErrorCode error, std::string message);

TopicOutcome plan_create_topic(const CatalogReplay& state, const BrokerConfig& defaults,
                               const ReplicaHome& home, const NewTopic& topic, Uuid id,
                               MetadataRecords& records);

// `assignments`: nullopt, or one broker list for each added partition.
TopicOutcome plan_create_partitions(
    const CatalogReplay& state, const ReplicaHome& home, std::string_view topic, int32_t count,
    const std::optional<std::vector<std::vector<int32_t>>>& assignments, MetadataRecords& records);

// `topic` is in the state. An internal topic can be deleted only if one of its partitions is `unusable`.
TopicOutcome plan_delete_topic(const TopicInfo& topic, MetadataRecords& records, bool unusable = false);

}  // namespace pelton::broker
