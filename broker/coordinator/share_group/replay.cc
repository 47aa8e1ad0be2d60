// Replays the records of share groups. Compaction can remove any earlier record of a group, so a value creates the
// group and member that it names, and a tombstone of something unknown is ignored.
#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/coordinator/consumer/decoded_record.h"
#include "broker/coordinator/consumer/member.h"
#include "broker/coordinator/share_group/share_groups.h"
#include "proto/messages/share_group_records.h"
#include "reactor/base/check.h"

namespace pelton::broker::share_group {
namespace {

// Apache Kafka stores topics and partitions in the order of its hash tables.
std::vector<int32_t> sorted_partitions(std::span<const int32_t> stored) {
  std::vector<int32_t> partitions(stored.begin(), stored.end());
  std::ranges::sort(partitions);
  partitions.erase(std::ranges::unique(partitions).begin(), partitions.end());
  return partitions;
}

template <class Stored>
assignor::Assignment assignment_of(std::span<Stored> stored) {
  std::map<Uuid, std::span<const int32_t>> by_topic;
  for (const auto& [topic_id, partitions] : stored) {
    if (!partitions.empty()) by_topic[topic_id] = partitions;
  }
  assignor::Assignment assignment;
  assignment.reserve(by_topic.size());
  for (const auto& [topic_id, partitions] : by_topic) assignment.push_back({topic_id, sorted_partitions(partitions)});
  return assignment;
}

StateTopics state_topics_of(std::span<proto::ShareGroupStatePartitionMetadataValue::TopicPartitionsInfo> stored) {
  StateTopics topics;
  for (const auto& [id, name, partitions] : stored) {
    if (!partitions.empty()) topics[id] = {std::string(name), sorted_partitions(partitions)};
  }
  return topics;
}

// Each of these functions applies one type of record. `value` is null for a tombstone.

void apply_record(Group& group, const proto::ShareGroupMetadataKey&, const proto::ShareGroupMetadataValue* value) {
  if (value != nullptr) group.set_epoch(value->epoch, value->metadata_hash);
}

void apply_record(Group& group, const proto::ShareGroupMemberMetadataKey& key,
                  const proto::ShareGroupMemberMetadataValue* value) {
  if (value == nullptr) return group.remove_member(key.member_id);
  group.set_metadata(key.member_id, {.rack_id = std::optional<std::string>(value->rack_id),
                                     .client_id = std::string(value->client_id),
                                     .client_host = std::string(value->client_host),
                                     .topic_names = consumer_group::sorted_names(value->subscribed_topic_names)});
}

void apply_record(Group& group, const proto::ShareGroupTargetAssignmentMetadataKey&,
                  const proto::ShareGroupTargetAssignmentMetadataValue* value) {
  if (value == nullptr) return group.set_target_epoch(-1, 0);
  group.set_target_epoch(value->assignment_epoch, value->assignment_timestamp);
}

void apply_record(Group& group, const proto::ShareGroupTargetAssignmentMemberKey& key,
                  const proto::ShareGroupTargetAssignmentMemberValue* value) {
  if (value == nullptr) return group.remove_target(key.member_id);
  assignor::Assignment target = assignment_of(value->topic_partitions);
  group.set_target(key.member_id, target.empty() ? nullptr : std::make_shared<assignor::Assignment>(std::move(target)));
}

void apply_record(Group& group, const proto::ShareGroupCurrentMemberAssignmentKey& key,
                  const proto::ShareGroupCurrentMemberAssignmentValue* value) {
  if (value != nullptr) {
    group.set_current(key.member_id,
                      {value->member_epoch, value->previous_member_epoch, assignment_of(value->assigned_partitions)});
  } else if (group.find(key.member_id) != nullptr) {
    group.set_current(key.member_id, {.epoch = consumer_group::kLeaveEpoch});
  }
}

void apply_record(Group& group, const proto::ShareGroupStatePartitionMetadataKey&,
                  const proto::ShareGroupStatePartitionMetadataValue* value) {
  StatePartitions partitions;
  if (value != nullptr) {
    partitions.initializing = state_topics_of(value->initializing_topics);
    partitions.initialized = state_topics_of(value->initialized_topics);
    for (const auto& [id, name] : value->deleting_topics) partitions.deleting[id].name = name;
  }
  group.set_state_partitions(std::move(partitions));
}

}  // namespace

template <class Key, class Value>
bool ShareGroups::replay_as(const coordinator::ReplayedRecord& record) {
  const consumer_group::DecodedRecord<Key, Value> decoded(record);
  if (!decoded.valid) return false;
  const Key& key = decoded.key;
  ++replayed_records_;
  if (record.value) {
    apply_record(find_or_add(key.group_id), key, &decoded.value);
  } else if (Group* group = find(key.group_id)) {
    apply_record(*group, key, nullptr);
    if (Key::kRecordType == proto::ShareGroupMetadataKey::kRecordType) groups_.erase(key.group_id);
  }
  return true;
}

bool ShareGroups::owns_record(int16_t type) const {
  return type >= proto::ShareGroupMemberMetadataKey::kRecordType &&
         type <= proto::ShareGroupStatePartitionMetadataKey::kRecordType;
}

bool ShareGroups::replay(const coordinator::ReplayedRecord& record, int16_t type) {
  using namespace proto;
  switch (type) {
    case ShareGroupMemberMetadataKey::kRecordType:
      return replay_as<ShareGroupMemberMetadataKey, ShareGroupMemberMetadataValue>(record);
    case ShareGroupMetadataKey::kRecordType:
      return replay_as<ShareGroupMetadataKey, ShareGroupMetadataValue>(record);
    case ShareGroupTargetAssignmentMetadataKey::kRecordType:
      return replay_as<ShareGroupTargetAssignmentMetadataKey, ShareGroupTargetAssignmentMetadataValue>(record);
    case ShareGroupTargetAssignmentMemberKey::kRecordType:
      return replay_as<ShareGroupTargetAssignmentMemberKey, ShareGroupTargetAssignmentMemberValue>(record);
    case ShareGroupCurrentMemberAssignmentKey::kRecordType:
      return replay_as<ShareGroupCurrentMemberAssignmentKey, ShareGroupCurrentMemberAssignmentValue>(record);
    case ShareGroupStatePartitionMetadataKey::kRecordType:
      return replay_as<ShareGroupStatePartitionMetadataKey, ShareGroupStatePartitionMetadataValue>(record);
    default:
      return false;
  }
}

Group& ShareGroups::find_or_add(std::string_view group_id) {
  if (Group* found = find(group_id)) return *found;
  groups_.erase(group_id);  // A group of another type may have the id.
  GroupListener& listener = *this;
  auto group = std::make_unique<Group>(std::string(group_id), listener, memory_);
  Group& created = *group;
  const bool added = groups_.add(std::move(group));
  CHECK(added);
  has_had_groups_ = true;
  return created;
}

}  // namespace pelton::broker::share_group
