#include "broker/coordinator/share_group/records.h"

#include <vector>

namespace pelton::broker::share_group {
namespace {

using modern::encodable;

auto stored_topics(const StateTopics& topics) {
  std::vector<proto::ShareGroupStatePartitionMetadataValue::TopicPartitionsInfo> stored;
  stored.reserve(topics.size());
  for (const auto& [id, topic] : topics) stored.push_back({id, topic.name, encodable(topic.partitions)});
  return stored;
}

}  // namespace

void add_group_epoch(RecordBuffer& out, std::string_view group_id, int32_t epoch, int64_t metadata_hash) {
  out.add(proto::ShareGroupMetadataKey{group_id}, proto::ShareGroupMetadataValue{epoch, metadata_hash}, 0);
}

void add_member_metadata(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                         const MemberMetadata& metadata) {
  std::vector<std::string_view> topics(metadata.topic_names.begin(), metadata.topic_names.end());
  out.add(proto::ShareGroupMemberMetadataKey{group_id, member_id},
          proto::ShareGroupMemberMetadataValue{metadata.rack_id, metadata.client_id, metadata.client_host, topics}, 0);
}

void Traits::add_member_target(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                               const assignor::Assignment* target) {
  using Value = proto::ShareGroupTargetAssignmentMemberValue;
  std::vector<Value::TopicPartition> topics;
  if (target != nullptr) topics = modern::stored_assignment<Value::TopicPartition>(*target);
  out.add(proto::ShareGroupTargetAssignmentMemberKey{group_id, member_id}, Value{topics}, 0);
}

void add_current_assignment(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                            const CurrentAssignment& current) {
  using Value = proto::ShareGroupCurrentMemberAssignmentValue;
  constexpr int8_t kStable = 0;  // Members of a share group have no other state, because they revoke nothing.
  auto topics = modern::stored_assignment<Value::TopicPartitions>(current.assigned);
  out.add(proto::ShareGroupCurrentMemberAssignmentKey{group_id, member_id},
          Value{current.epoch, current.previous_epoch, kStable, topics}, 0);
}

void add_state_partitions(RecordBuffer& out, std::string_view group_id, const StatePartitions& partitions) {
  using Value = proto::ShareGroupStatePartitionMetadataValue;
  auto initializing = stored_topics(partitions.initializing);
  auto initialized = stored_topics(partitions.initialized);
  std::vector<Value::TopicInfo> deleting;
  deleting.reserve(partitions.deleting.size());
  for (const auto& [id, topic] : partitions.deleting) deleting.push_back({id, topic.name});
  out.add(proto::ShareGroupStatePartitionMetadataKey{group_id}, Value{initializing, initialized, deleting}, 0);
}

// Apache Kafka's replay requires this order.
void Group::add_tombstones(RecordBuffer& out) const {
  for (const auto& [member_id, member] : members()) CommonRecords::add_member_tombstones(out, id(), member_id);
  CommonRecords::add_target_tombstones(out, *this);
  out.add_tombstone(proto::ShareGroupStatePartitionMetadataKey{id()});
  out.add_tombstone(proto::ShareGroupMetadataKey{id()});
}

}  // namespace pelton::broker::share_group
