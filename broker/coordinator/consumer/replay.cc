// Replays the records of consumer groups.
#include <algorithm>
#include <map>
#include <utility>

#include "broker/coordinator/consumer/consumer_groups.h"

namespace pelton::broker::consumer_group {
namespace {

MemberMetadata metadata_of(const proto::ConsumerGroupMemberMetadataValue& value) {
  MemberMetadata metadata{.instance_id = std::optional<std::string>(value.instance_id),
                          .rack_id = std::optional<std::string>(value.rack_id),
                          .client_id = std::string(value.client_id),
                          .client_host = std::string(value.client_host),
                          .topic_names = sorted_names(value.subscribed_topic_names),
                          .regex = std::string(value.subscribed_topic_regex.value_or("")),
                          .rebalance_timeout_ms = value.rebalance_timeout_ms,
                          .server_assignor = std::optional<std::string>(value.server_assignor)};
  if (const auto* classic = value.classic_member_metadata) {
    metadata.classic = ClassicMetadata{.session_timeout_ms = classic->session_timeout_ms};
    for (const auto& [name, bytes] : classic->supported_protocols)
      metadata.classic->protocols.push_back({std::string(name), {bytes.begin(), bytes.end()}});
  }
  return metadata;
}

// Records from before KIP-1251 have no assignment epochs. Their partitions get the member's epoch.
OwnedTopics owned_topics_of(std::span<proto::ConsumerGroupCurrentMemberAssignmentValue::TopicPartitions> stored,
                            int32_t member_epoch) {
  std::map<Uuid, std::vector<std::pair<int32_t, int32_t>>> by_topic;
  for (const auto& [topic_id, partitions, epochs] : stored) {
    if (partitions.empty()) continue;
    auto& pairs = by_topic[topic_id];
    bool has_epochs = epochs && epochs->size() == partitions.size();
    for (size_t i = 0; i < partitions.size(); ++i)
      pairs.emplace_back(partitions[i], has_epochs ? (*epochs)[i] : std::max(member_epoch, 0));
  }
  OwnedTopics topics;
  topics.reserve(by_topic.size());
  for (auto& [topic_id, pairs] : by_topic) {
    std::ranges::sort(pairs);
    OwnedTopic& topic = topics.emplace_back(topic_id);
    for (const auto& [partition, epoch] : pairs) {
      if (!topic.partitions.empty() && topic.partitions.back() == partition) continue;
      topic.partitions.push_back(partition);
      topic.epochs.push_back(epoch);
    }
  }
  return topics;
}

CurrentAssignment current_of(const proto::ConsumerGroupCurrentMemberAssignmentValue& value) {
  bool known = value.state >= 0 && value.state <= static_cast<int8_t>(MemberState::kUnreleasedPartitions);
  return {.epoch = value.member_epoch,
          .previous_epoch = value.previous_member_epoch,
          .state = known ? static_cast<MemberState>(value.state) : MemberState::kUnknown,
          .assigned = owned_topics_of(value.assigned_partitions, value.member_epoch),
          .revoking = owned_topics_of(value.partitions_pending_revocation, value.member_epoch)};
}

// The functions below apply one type of record. `value` is null for a tombstone.

void apply_group(Group& group, const proto::ConsumerGroupMetadataKey&, const proto::ConsumerGroupMetadataValue* value) {
  if (value != nullptr) group.set_epoch(value->epoch, value->metadata_hash);
}

void apply_legacy_metadata(Group& group, const proto::ConsumerGroupPartitionMetadataKey&,
                           const proto::ConsumerGroupPartitionMetadataValue* value) {
  group.transient.has_legacy_metadata = value != nullptr;
}

void apply_member(Group& group, const proto::ConsumerGroupMemberMetadataKey& key,
                  const proto::ConsumerGroupMemberMetadataValue* value) {
  if (value == nullptr) return group.remove_member(key.member_id);
  group.set_member_metadata(key.member_id, metadata_of(*value));
}

void apply_current(Group& group, const proto::ConsumerGroupCurrentMemberAssignmentKey& key,
                   const proto::ConsumerGroupCurrentMemberAssignmentValue* value) {
  if (value != nullptr) return group.set_current(key.member_id, current_of(*value));
  if (group.find(key.member_id) != nullptr) group.set_current(key.member_id, {.epoch = kLeaveEpoch});
}

void apply_regex(Group& group, const proto::ConsumerGroupRegularExpressionKey& key,
                 const proto::ConsumerGroupRegularExpressionValue* value) {
  if (value == nullptr) return group.set_regex(key.regular_expression, std::nullopt);
  group.set_regex(key.regular_expression,
                  ResolvedRegex{sorted_names(value->topics), value->version_, value->timestamp});
}

}  // namespace

bool ConsumerGroups::owns_record(int16_t type) const {
  return (type >= proto::ConsumerGroupMetadataKey::kRecordType &&
          type <= proto::ConsumerGroupCurrentMemberAssignmentKey::kRecordType) ||
         type == proto::ConsumerGroupRegularExpressionKey::kRecordType;
}

bool ConsumerGroups::replay(const coordinator::ReplayedRecord& record, int16_t type) {
  const auto apply_target = &modern::apply_partition_target<Traits, proto::ConsumerGroupTargetAssignmentMemberValue>;
  return replay_with(record, type, apply_target_epoch, apply_group, apply_legacy_metadata, apply_member, apply_target,
                     apply_current, apply_regex);
}

}  // namespace pelton::broker::consumer_group
