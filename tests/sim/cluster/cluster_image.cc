#include "tests/sim/cluster/cluster_image.h"

#include <algorithm>

namespace pelton::sim {
namespace {

std::span<Uuid> wire_directories(const PartitionState& state, proto::Arena& arena) {
  std::span<Uuid> ids = arena.array<Uuid>(state.replicas.size());
  for (size_t i = 0; i < ids.size(); ++i) ids[i] = state.directories.at(state.replicas[i]);
  return ids;
}

}  // namespace

bool Registration::has_directory(Uuid id) const { return std::ranges::count(record.log_dirs, id) > 0; }

std::span<proto::BrokerId> wire_ids(const BrokerIds& ids, proto::Arena& arena) {
  std::span<proto::BrokerId> result = arena.array<proto::BrokerId>(ids.size());
  for (size_t i = 0; i < ids.size(); ++i) result[i].value = ids[i];
  return result;
}

void add_config_records(broker::MetadataRecords& out, ConfigOwner owner, const std::string& name,
                        const Configs& configs) {
  for (const auto& [key, value] : configs) out.add(proto::ConfigRecord{static_cast<int8_t>(owner), name, key, value});
}

void add_topic_records(broker::MetadataRecords& out, const TopicState& topic) {
  out.add(proto::TopicRecord{topic.name, topic.id});
  add_config_records(out, ConfigOwner::kTopic, topic.name, topic.configs);
  proto::Arena arena(SIZE_MAX);
  int32_t index = 0;
  for (PartitionState state : topic.partitions) {
    out.add(proto::PartitionRecord{.partition_id = index++,
                                   .topic_id = topic.id,
                                   .replicas = wire_ids(state.replicas, arena),
                                   .isr = state.isr,
                                   .removing_replicas = wire_ids(state.removing, arena),
                                   .adding_replicas = wire_ids(state.adding, arena),
                                   .leader = proto::BrokerId{state.leader},
                                   .leader_recovery_state = state.recovering,
                                   .leader_epoch = state.leader_epoch,
                                   .partition_epoch = state.partition_epoch,
                                   .directories = wire_directories(state, arena),
                                   .eligible_leader_replicas = wire_ids(state.elr, arena),
                                   .last_known_elr = wire_ids(state.last_known_leader, arena)});
  }
}

void add_change_record(broker::MetadataRecords& out, const TopicState& topic, int32_t index,
                       const PartitionState& next) {
  const PartitionState& old = topic.partitions[static_cast<size_t>(index)];
  proto::Arena arena(SIZE_MAX);
  proto::PartitionChangeRecord record{.partition_id = index, .topic_id = topic.id};
  if (next.isr != old.isr) record.isr = wire_ids(next.isr, arena);
  if (next.leader_epoch != old.leader_epoch) record.leader.value = next.leader;
  if (next.replicas != old.replicas) record.replicas = wire_ids(next.replicas, arena);
  if (next.removing != old.removing) record.removing_replicas = wire_ids(next.removing, arena);
  if (next.adding != old.adding) record.adding_replicas = wire_ids(next.adding, arena);
  if (next.recovering != old.recovering) record.leader_recovery_state = next.recovering;
  std::span<Uuid> directories = wire_directories(next, arena);
  if (!std::ranges::equal(directories, wire_directories(old, arena))) record.directories = directories;
  if (next.elr != old.elr) record.eligible_leader_replicas = wire_ids(next.elr, arena);
  if (next.last_known_leader != old.last_known_leader) record.last_known_elr = wire_ids(next.last_known_leader, arena);
  out.add(record);
}

broker::MetadataRecords ClusterImage::to_records() const {
  broker::MetadataRecords out;
  for (const auto& [name, level] : features) out.add(proto::FeatureLevelRecord{name, level});
  for (const auto& [id, registration] : brokers) out.add(registration.record);
  for (const auto& [name, topic] : topics) add_topic_records(out, topic);
  for (const auto& [name, configs] : broker_configs) add_config_records(out, ConfigOwner::kBroker, name, configs);
  for (const auto& [name, configs] : group_configs) add_config_records(out, ConfigOwner::kGroup, name, configs);
  if (next_producer_id > 0) out.add(proto::ProducerIdsRecord{proto::BrokerId{-1}, -1, next_producer_id});
  return out;
}

}  // namespace pelton::sim
