#include "broker/control/controller/topic_changes.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "broker/control/controller/metadata_log.h"
#include "broker/control/controller/writer.h"
#include "broker/core/config/config_size.h"
#include "broker/core/config/remote_settings.h"
#include "broker/core/config/resources.h"
#include "broker/core/metadata/protected_topic.h"
#include "broker/replica/partition/partition_set.h"
#include "proto/messages/metadata_records.h"
#include "storage/format/durable_marks.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;

constexpr const char* kCordoned = "all log directories of the broker are cordoned";

std::string check_brokers(const std::vector<int32_t>& brokers, const ReplicaHome& home, int32_t partition) {
  if (brokers.empty()) return fmt::format("partition {} is assigned to no broker", partition);
  for (size_t i = 0; i < brokers.size(); ++i) {
    if (std::count(brokers.begin(), brokers.begin() + static_cast<std::ptrdiff_t>(i), brokers[i]) > 0) {
      return fmt::format("partition {} is assigned to broker {} twice", partition, brokers[i]);
    }
    if (brokers[i] != home.node_id) {
      return fmt::format("partition {} is assigned to broker {}, which is not registered", partition,
                         brokers[i]);
    }
  }
  return home.cordoned ? kCordoned : "";
}

// Fills partitions and replication factor from the manual assignment.
TopicOutcome take_assignments(const NewTopic& topic, const ReplicaHome& home) {
  if (topic.replication_factor != -1) {
    return refuse_topic(ErrorCode::kInvalidRequest,
                        "with a manual assignment the replication factor must be -1");
  }
  if (topic.partitions != -1) {
    return refuse_topic(ErrorCode::kInvalidRequest,
                        "with a manual assignment the number of partitions must be -1");
  }
  std::set<int32_t> indexes;
  for (const ManualAssignment& assignment : topic.assignments) {
    if (!indexes.insert(assignment.partition).second) {
      return refuse_topic(ErrorCode::kInvalidReplicaAssignment,
                          fmt::format("partition {} is assigned more than once", assignment.partition));
    }
    std::string wrong = check_brokers(assignment.brokers, home, assignment.partition);
    if (!wrong.empty()) return refuse_topic(ErrorCode::kInvalidReplicaAssignment, std::move(wrong));
  }
  if (*indexes.begin() != 0 || *indexes.rbegin() != static_cast<int32_t>(indexes.size()) - 1) {
    return refuse_topic(ErrorCode::kInvalidReplicaAssignment,
                        "partitions must be numbered from 0 without a gap");
  }
  TopicOutcome outcome;
  outcome.partitions = static_cast<int32_t>(indexes.size());
  outcome.replication_factor = 1;
  return outcome;
}

TopicOutcome take_counts(const NewTopic& topic, const BrokerConfig& defaults, const ReplicaHome& home) {
  if (topic.replication_factor < -1 || topic.replication_factor == 0) {
    return refuse_topic(ErrorCode::kInvalidReplicationFactor,
                        "the replication factor must be larger than 0, or -1 for the default");
  }
  if (topic.partitions < -1 || topic.partitions == 0) {
    return refuse_topic(ErrorCode::kInvalidPartitions,
                        "the number of partitions must be larger than 0, or -1 for the default");
  }
  if (topic.replication_factor > 1) {
    return refuse_topic(ErrorCode::kInvalidReplicationFactor,
                        fmt::format("replication factor {} cannot be reached: 1 broker is registered",
                                    topic.replication_factor));
  }
  if (home.cordoned) return refuse_topic(ErrorCode::kInvalidReplicationFactor, kCordoned);
  TopicOutcome outcome;
  outcome.partitions = topic.partitions == -1 ? defaults.num_partitions : topic.partitions;
  outcome.replication_factor = 1;
  return outcome;
}

// The topic's overrides, checked; the message is empty when they are sound.
std::string take_configs(const NewTopic& topic, const BrokerConfig& defaults, TopicOverrides& overrides) {
  for (const auto& [name, value] : topic.configs) {
    if (!value) return fmt::format("{} has no value", name);
    overrides[name] = *value;
  }
  if (std::string wrong = check_config_size({}, overrides); !wrong.empty()) return wrong;
  auto checked = check_topic_overrides(overrides);
  if (checked) checked = check_topic_tiering(defaults.log_defaults, {}, overrides);
  return checked ? std::string() : checked.error();
}

// Returns why the node cannot take further partitions, or an empty string.
std::string check_partition_total(const CatalogReplay& state, const ReplicaHome& home, const MetadataRecords& records,
                                  int64_t added) {
  int64_t total = added;
  for (const auto& [directory, count] : state.partitions_by_directory()) total += count;
  for (const auto& [directory, count] : records.placed()) total += count;
  if (total <= home.max_partitions) return {};
  return fmt::format("the broker would have {} partitions, but its limit is {}; delete topics or raise "
                     "pelton.max.partitions", total, home.max_partitions);
}

// Returns why the node cannot take a new topic, or an empty string. The broker's own topics are always created.
std::string check_topic_totals(const CatalogReplay& state, const ReplicaHome& home, const MetadataRecords& records,
                               std::string_view name, int64_t partitions, const TopicOverrides& overrides) {
  if (is_internal_topic(name) || name == kRemoteMetadataTopic) return {};
  // The records that are already planned contain the configurations of the request's earlier topics.
  const size_t bytes = state.config_totals().bytes + records.bytes() + name.size() + config_bytes(overrides);
  if (!overrides.empty() && bytes > kMaxConfigBytesInAll) {
    return fmt::format("all dynamic configurations may total at most {} bytes; remove some first",
                       kMaxConfigBytesInAll);
  }
  return check_partition_total(state, home, records, partitions);
}

Uuid choose_directory(const CatalogReplay& state, const ReplicaHome& home, MetadataRecords& records) {
  if (home.directories.empty()) return {};
  auto partitions = [&](Uuid id) { return state.partitions_in(id) + records.placed_in(id); };
  Uuid chosen = *std::ranges::min_element(home.directories, {}, partitions);
  ++records.placed_in(chosen);
  return chosen;
}

void add_partitions(const CatalogReplay& state, const ReplicaHome& home, Uuid topic, int32_t first, int32_t end,
                    MetadataRecords& records) {
  proto::BrokerId replica(home.node_id);
  int32_t in_sync = home.node_id;
  int16_t version = partition_record_version(state);
  Uuid directory;
  proto::PartitionRecord record;
  record.topic_id = topic;
  record.replicas = {&replica, 1};
  record.isr = {&in_sync, 1};
  record.leader = replica;
  record.leader_epoch = 0;
  record.partition_epoch = 0;
  record.directories = {&directory, 1};
  for (int32_t index = first; index < end; ++index) {
    record.partition_id = index;
    directory = choose_directory(state, home, records);
    records.add(record, version);
  }
}

}  // namespace

TopicOutcome refuse_topic(ErrorCode error, std::string message) {
  TopicOutcome outcome;
  outcome.error = error;
  outcome.message = std::move(message);
  return outcome;
}

ReplicaHome replica_home(const BrokerShard& here, const RemovedTopics& removed) {
  ReplicaHome home{.node_id = here.config.node_id, .removed = &removed, .max_partitions = partition_limit(here.config)};
  std::vector<Uuid> responsive;
  for (const storage::LogDirs::Place& place : here.log_dirs.places()) {
    if (!place.serves_partitions()) continue;
    if (!here.config.cordons.has(place.path)) {
      const storage::LogDir& directory = *place.directory;
      const bool hangs = here.partitions->directory_choice().hangs(directory) || removed.is_overdue_in(directory);
      home.directories.push_back(directory.directory_id());
      if (!hangs) responsive.push_back(directory.directory_id());
    }
    home.cordoned = home.directories.empty();
  }
  if (!responsive.empty()) home.directories = std::move(responsive);
  return home;
}

TopicOutcome plan_create_topic(const CatalogReplay& state, const BrokerConfig& defaults,
                               const ReplicaHome& home, const NewTopic& topic, Uuid id,
                               MetadataRecords& records) {
  if (std::string wrong = check_topic_name(topic.name); !wrong.empty()) {
    return refuse_topic(ErrorCode::kInvalidTopicException, std::move(wrong));
  }
  // In the data directory their partitions' names are those of the metadata log, and of files.
  if (topic.name == kMetadataTopic) {
    return refuse_topic(ErrorCode::kTopicAuthorizationFailed, "not authorized to create the topic");
  }
  if (topic.name + "-" == storage::kDurableMarks) {
    return refuse_topic(ErrorCode::kInvalidTopicException, "the topic name is reserved for the broker's own files");
  }
  // '.' and '_' look the same in metric names, so Kafka lets only one of two such names exist.
  if (const TopicInfo* other = state.find_alike(topic.name)) {
    return refuse_topic(ErrorCode::kInvalidTopicException,
                        fmt::format("topic {} collides with topic {}", topic.name, other->name));
  }
  if (state.find(topic.name) != nullptr) {
    return refuse_topic(ErrorCode::kTopicAlreadyExists, fmt::format("topic {} already exists", topic.name));
  }
  if (home.removed != nullptr && home.removed->holds(topic.name)) {
    return refuse_topic(ErrorCode::kKafkaStorageError,
                        fmt::format("the deletion of topic {} still waits for a disk; try again later", topic.name));
  }
  TopicOverrides overrides;
  if (std::string wrong = take_configs(topic, defaults, overrides); !wrong.empty()) {
    return refuse_topic(ErrorCode::kInvalidConfig, std::move(wrong));
  }
  TopicOutcome outcome =
      topic.assignments.empty() ? take_counts(topic, defaults, home) : take_assignments(topic, home);
  if (outcome.error != ErrorCode::kNone) return outcome;
  if (outcome.partitions > kMaxPartitionsPerRequest) {
    return refuse_topic(ErrorCode::kPolicyViolation,
                        fmt::format("a request may add at most {} partitions", kMaxPartitionsPerRequest));
  }
  if (auto full = check_topic_totals(state, home, records, topic.name, outcome.partitions, overrides); !full.empty()) {
    return refuse_topic(ErrorCode::kPolicyViolation, std::move(full));
  }
  outcome.id = id;
  outcome.added_partitions = outcome.partitions;
  outcome.config = std::move(overrides);

  records.add(proto::TopicRecord{.name = topic.name, .topic_id = id});
  for (const auto& [name, value] : outcome.config) {
    records.add(proto::ConfigRecord{
        .resource_type = static_cast<int8_t>(ConfigResourceType::kTopic), .resource_name = topic.name,
        .name = name, .value = value});
  }
  add_partitions(state, home, id, 0, outcome.partitions, records);
  return outcome;
}

TopicOutcome plan_create_partitions(
    const CatalogReplay& state, const ReplicaHome& home, std::string_view name, int32_t count,
    const std::optional<std::vector<std::vector<int32_t>>>& assignments, MetadataRecords& records) {
  const TopicInfo* topic = state.find(name);
  if (topic == nullptr) {
    return refuse_topic(ErrorCode::kUnknownTopicOrPartition, fmt::format("topic {} does not exist", name));
  }
  auto current = static_cast<int32_t>(topic->partitions.size());
  if (count <= current) {
    return refuse_topic(ErrorCode::kInvalidPartitions,
                        fmt::format("topic {} has {} partitions; {} would not be an increase", name, current,
                                    count));
  }
  if (is_protected_topic(*topic)) {
    return refuse_topic(ErrorCode::kInvalidRequest,
                        "partitions cannot be added to an internal topic: the partition count determines where its "
                        "records are stored");
  }
  if (int64_t{count} - current > kMaxPartitionsPerRequest) {
    return refuse_topic(ErrorCode::kPolicyViolation,
                        fmt::format("a request may add at most {} partitions", kMaxPartitionsPerRequest));
  }
  if (assignments) {
    if (assignments->size() != static_cast<size_t>(count - current)) {
      return refuse_topic(ErrorCode::kInvalidReplicaAssignment,
                          fmt::format("{} partitions are added, but {} are assigned", count - current,
                                      assignments->size()));
    }
    for (size_t i = 0; i < assignments->size(); ++i) {
      std::string wrong = check_brokers((*assignments)[i], home, current + static_cast<int32_t>(i));
      if (!wrong.empty()) return refuse_topic(ErrorCode::kInvalidReplicaAssignment, std::move(wrong));
    }
  }
  if (home.cordoned) return refuse_topic(ErrorCode::kInvalidReplicationFactor, kCordoned);
  if (std::string full = check_partition_total(state, home, records, count - current); !full.empty()) {
    return refuse_topic(ErrorCode::kPolicyViolation, std::move(full));
  }
  add_partitions(state, home, topic->id, current, count, records);
  TopicOutcome outcome;
  outcome.id = topic->id;
  outcome.partitions = count;
  outcome.added_partitions = count - current;
  outcome.replication_factor = 1;
  return outcome;
}

TopicOutcome plan_delete_topic(const TopicInfo& topic, MetadataRecords& records, bool unusable) {
  if (is_protected_topic(topic) && !unusable) {
    if (!topic.internal) {
      return refuse_topic(ErrorCode::kInvalidRequest,
                          "this topic cannot be deleted while tiered storage is enabled: it lists the remote segments");
    }
    return refuse_topic(ErrorCode::kInvalidRequest,
                        "an internal topic cannot be deleted while all its partitions are online: the broker stores "
                        "its own state in it");
  }
  records.add(proto::RemoveTopicRecord{.topic_id = topic.id});
  TopicOutcome outcome;
  outcome.id = topic.id;
  return outcome;
}

}  // namespace pelton::broker
