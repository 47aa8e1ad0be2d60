#include "broker/coordinator/consumer/records.h"

#include <vector>

namespace pelton::broker::consumer_group {
namespace {

using modern::encodable;
using StoredPartitions = proto::ConsumerGroupCurrentMemberAssignmentValue::TopicPartitions;

std::vector<StoredPartitions> stored_partitions(const OwnedTopics& topics) {
  std::vector<StoredPartitions> stored;
  stored.reserve(topics.size());
  for (const OwnedTopic& topic : topics)
    stored.push_back({topic.topic_id, encodable(topic.partitions), encodable(topic.epochs)});
  return stored;
}

}  // namespace

void add_group_epoch(RecordBuffer& out, std::string_view group_id, int32_t epoch, int64_t metadata_hash) {
  out.add(proto::ConsumerGroupMetadataKey{group_id}, proto::ConsumerGroupMetadataValue{epoch, metadata_hash}, 0);
}

void add_member_metadata(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                         const MemberMetadata& metadata) {
  using Value = proto::ConsumerGroupMemberMetadataValue;
  std::vector<std::string_view> topics(metadata.topic_names.begin(), metadata.topic_names.end());
  Value value{.instance_id = metadata.instance_id,
              .rack_id = metadata.rack_id,
              .client_id = metadata.client_id,
              .client_host = metadata.client_host,
              .subscribed_topic_names = topics,
              .subscribed_topic_regex = metadata.regex,
              .rebalance_timeout_ms = metadata.rebalance_timeout_ms,
              .server_assignor = metadata.server_assignor};
  std::vector<Value::ClassicProtocol> protocols;
  Value::ClassicMemberMetadata classic;
  if (metadata.classic) {
    protocols.reserve(metadata.classic->protocols.size());
    for (const ClassicProtocol& protocol : metadata.classic->protocols)
      protocols.push_back({protocol.name, Bytes(protocol.metadata)});
    classic = {metadata.classic->session_timeout_ms, protocols};
    value.classic_member_metadata = &classic;
  }
  out.add(proto::ConsumerGroupMemberMetadataKey{group_id, member_id}, value, 0);
}

void Traits::add_member_target(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                               const assignor::Assignment* target) {
  using Value = proto::ConsumerGroupTargetAssignmentMemberValue;
  std::vector<Value::TopicPartition> topics;
  if (target != nullptr) topics = modern::stored_assignment<Value::TopicPartition>(*target);
  out.add(proto::ConsumerGroupTargetAssignmentMemberKey{group_id, member_id}, Value{topics}, 0);
}

void add_current_assignment(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                            const CurrentAssignment& current) {
  std::vector<StoredPartitions> assigned = stored_partitions(current.assigned);
  std::vector<StoredPartitions> revoking = stored_partitions(current.revoking);
  proto::ConsumerGroupCurrentMemberAssignmentValue value{current.epoch, current.previous_epoch,
                                                         static_cast<int8_t>(current.state), assigned, revoking};
  out.add(proto::ConsumerGroupCurrentMemberAssignmentKey{group_id, member_id}, value, 0);
}

void add_regex(RecordBuffer& out, std::string_view group_id, std::string_view regex, const ResolvedRegex& resolved) {
  std::vector<std::string_view> topics(resolved.topics.begin(), resolved.topics.end());
  out.add(proto::ConsumerGroupRegularExpressionKey{group_id, regex},
          proto::ConsumerGroupRegularExpressionValue{topics, resolved.version, resolved.timestamp_ms}, 0);
}

void add_regex_tombstone(RecordBuffer& out, std::string_view group_id, std::string_view regex) {
  out.add_tombstone(proto::ConsumerGroupRegularExpressionKey{group_id, regex});
}

void add_legacy_metadata_tombstone(RecordBuffer& out, std::string_view group_id) {
  out.add_tombstone(proto::ConsumerGroupPartitionMetadataKey{group_id});
}

// Apache Kafka's replay requires this order. The replay of the last tombstone destroys the group.
void Group::add_tombstones(RecordBuffer& out) const {
  for (const auto& [member_id, member] : members())
    out.add_tombstone(proto::ConsumerGroupCurrentMemberAssignmentKey{id(), member_id});
  for (const auto& [member_id, member] : members())
    out.add_tombstone(proto::ConsumerGroupTargetAssignmentMemberKey{id(), member_id});
  CommonRecords::add_target_tombstones(out, *this);
  for (const auto& [member_id, member] : members())
    out.add_tombstone(proto::ConsumerGroupMemberMetadataKey{id(), member_id});
  for (const auto& [regex, resolved] : resolved_regexes()) add_regex_tombstone(out, id(), regex);
  add_legacy_metadata_tombstone(out, id());
  out.add_tombstone(proto::ConsumerGroupMetadataKey{id()});
}

}  // namespace pelton::broker::consumer_group
