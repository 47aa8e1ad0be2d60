// Replays the records of consumer groups. Compaction can remove any earlier record of a group, so a value creates the
// group and member that it names, and a tombstone of something unknown is ignored.
#include <algorithm>
#include <map>
#include <utility>

#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/consumer/decoded_record.h"
#include "proto/messages/consumer_group_records.h"
#include "reactor/base/check.h"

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

// Apache Kafka stores topics and partitions in the order of its hash tables.
assignor::SharedAssignment target_of(const proto::ConsumerGroupTargetAssignmentMemberValue& value) {
  std::map<Uuid, std::vector<int32_t>> by_topic;
  for (const auto& [topic_id, partitions] : value.topic_partitions) {
    if (!partitions.empty()) by_topic[topic_id].assign(partitions.begin(), partitions.end());
  }
  if (by_topic.empty()) return nullptr;
  assignor::Assignment target;
  target.reserve(by_topic.size());
  for (auto& [topic_id, partitions] : by_topic) {
    std::ranges::sort(partitions);
    partitions.erase(std::ranges::unique(partitions).begin(), partitions.end());
    target.push_back({topic_id, std::move(partitions)});
  }
  return std::make_shared<const assignor::Assignment>(std::move(target));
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

void apply_record(Group& group, const proto::ConsumerGroupMetadataKey&,
                  const proto::ConsumerGroupMetadataValue* value) {
  if (value != nullptr) group.set_epoch(value->epoch, value->metadata_hash);
}

void apply_record(Group& group, const proto::ConsumerGroupPartitionMetadataKey&,
                  const proto::ConsumerGroupPartitionMetadataValue* value) {
  group.transient.has_legacy_metadata = value != nullptr;
}

void apply_record(Group& group, const proto::ConsumerGroupMemberMetadataKey& key,
                  const proto::ConsumerGroupMemberMetadataValue* value) {
  if (value == nullptr) return group.remove_member(key.member_id);
  group.set_metadata(key.member_id, metadata_of(*value));
}

void apply_record(Group& group, const proto::ConsumerGroupTargetAssignmentMetadataKey&,
                  const proto::ConsumerGroupTargetAssignmentMetadataValue* value) {
  if (value == nullptr) return group.set_target_epoch(-1, 0);
  group.set_target_epoch(value->assignment_epoch, value->assignment_timestamp);
}

void apply_record(Group& group, const proto::ConsumerGroupTargetAssignmentMemberKey& key,
                  const proto::ConsumerGroupTargetAssignmentMemberValue* value) {
  if (value == nullptr) return group.remove_target(key.member_id);
  group.set_target(key.member_id, target_of(*value));
}

void apply_record(Group& group, const proto::ConsumerGroupCurrentMemberAssignmentKey& key,
                  const proto::ConsumerGroupCurrentMemberAssignmentValue* value) {
  if (value != nullptr) return group.set_current(key.member_id, current_of(*value));
  if (group.find(key.member_id) != nullptr) group.set_current(key.member_id, {.epoch = kLeaveEpoch});
}

void apply_record(Group& group, const proto::ConsumerGroupRegularExpressionKey& key,
                  const proto::ConsumerGroupRegularExpressionValue* value) {
  if (value == nullptr) return group.set_regex(key.regular_expression, std::nullopt);
  group.set_regex(key.regular_expression,
                  ResolvedRegex{sorted_names(value->topics), value->version_, value->timestamp});
}

}  // namespace

template <class Key, class Value>
bool ConsumerGroups::replay_as(const coordinator::ReplayedRecord& record) {
  DecodedRecord<Key, Value> decoded(record);
  if (!decoded.valid) return false;
  ++replayed_records_;
  if (record.value) {
    apply_record(find_or_add(decoded.key.group_id), decoded.key, &decoded.value);
  } else if (Key::kRecordType == proto::ConsumerGroupMetadataKey::kRecordType) {
    if (find(decoded.key.group_id) != nullptr) groups_.erase(decoded.key.group_id);
  } else if (Group* group = find(decoded.key.group_id)) {
    apply_record(*group, decoded.key, nullptr);
  }
  return true;
}

bool ConsumerGroups::owns_record(int16_t type) const {
  return (type >= proto::ConsumerGroupMetadataKey::kRecordType &&
          type <= proto::ConsumerGroupCurrentMemberAssignmentKey::kRecordType) ||
         type == proto::ConsumerGroupRegularExpressionKey::kRecordType;
}

bool ConsumerGroups::replay(const coordinator::ReplayedRecord& record, int16_t type) {
  using namespace proto;
  switch (type) {
    case ConsumerGroupMetadataKey::kRecordType:
      return replay_as<ConsumerGroupMetadataKey, ConsumerGroupMetadataValue>(record);
    case ConsumerGroupPartitionMetadataKey::kRecordType:
      return replay_as<ConsumerGroupPartitionMetadataKey, ConsumerGroupPartitionMetadataValue>(record);
    case ConsumerGroupMemberMetadataKey::kRecordType:
      return replay_as<ConsumerGroupMemberMetadataKey, ConsumerGroupMemberMetadataValue>(record);
    case ConsumerGroupTargetAssignmentMetadataKey::kRecordType:
      return replay_as<ConsumerGroupTargetAssignmentMetadataKey, ConsumerGroupTargetAssignmentMetadataValue>(record);
    case ConsumerGroupTargetAssignmentMemberKey::kRecordType:
      return replay_as<ConsumerGroupTargetAssignmentMemberKey, ConsumerGroupTargetAssignmentMemberValue>(record);
    case ConsumerGroupCurrentMemberAssignmentKey::kRecordType:
      return replay_as<ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue>(record);
    case ConsumerGroupRegularExpressionKey::kRecordType:
      return replay_as<ConsumerGroupRegularExpressionKey, ConsumerGroupRegularExpressionValue>(record);
    default:
      return false;
  }
}

Group& ConsumerGroups::find_or_add(std::string_view group_id) {
  if (Group* found = find(group_id)) return *found;
  groups_.erase(group_id);  // A group of another type may have the id.
  GroupListener& listener = *this;
  auto group = std::make_unique<Group>(std::string(group_id), listener, memory_);
  group->transient.incarnation = ++last_incarnation_;
  Group& created = *group;
  const bool added = groups_.add(std::move(group));
  CHECK(added);
  return created;
}

}  // namespace pelton::broker::consumer_group
