// The state of the model controller, and its encoding as metadata records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "broker/core/metadata/metadata_record.h"
#include "proto/messages/metadata_records.h"
#include "tests/sim/cluster/partition_rules.h"

namespace pelton::sim {

using Configs = std::map<std::string, std::string>;

struct TopicState {
  std::string name;
  Uuid id;
  Configs configs;
  std::vector<PartitionState> partitions;

  // A topic that sets the key has had page-cache durability at some time.
  bool always_synced() const { return !configs.contains("flush.messages"); }
  bool compacted() const { return configs.contains("cleanup.policy") && configs.at("cleanup.policy") == "compact"; }
};

struct Registration {
  proto::RegisterBrokerRecord record;  // It points into the controller's arena.
  int64_t record_offset = 0;
  int64_t reported_offset = -1;
  int64_t shutdown_offset = 0;
  uint64_t session_end_ns = 0;

  bool active() const { return !record.fenced && !record.in_controlled_shutdown; }
  bool has_directory(Uuid id) const;
};

struct ClusterImage {
  static constexpr size_t kDefaultMinIsr = 2;

  std::map<std::string, int16_t> features;
  std::map<std::string, Configs> broker_configs;  // The key is a broker id, or empty for the cluster's defaults.
  std::map<std::string, Configs> group_configs;
  std::map<int32_t, Registration> brokers;
  std::map<std::string, TopicState> topics;
  int64_t next_producer_id = 0;

  broker::MetadataRecords to_records() const;
};

enum class ConfigOwner : int8_t { kTopic = 2, kBroker = 4, kGroup = 32 };

std::span<proto::BrokerId> wire_ids(const BrokerIds& ids, proto::Arena& arena);
void add_config_records(broker::MetadataRecords& out, ConfigOwner owner, const std::string& name,
                        const Configs& configs);
void add_topic_records(broker::MetadataRecords& out, const TopicState& topic);
// The record contains only the fields that differ.
void add_change_record(broker::MetadataRecords& out, const TopicState& topic, int32_t index,
                       const PartitionState& next);

}  // namespace pelton::sim
