#include <span>
#include <string>
#include <utility>

#include "broker/coordinator/share_group/share_groups.h"

namespace pelton::broker::share_group {
namespace {

StateTopics state_topics_of(std::span<proto::ShareGroupStatePartitionMetadataValue::TopicPartitionsInfo> stored) {
  StateTopics topics;
  for (const auto& [id, name, partitions] : stored) {
    if (!partitions.empty()) topics[id] = {std::string(name), modern::sorted_partitions(partitions)};
  }
  return topics;
}

// Each of these functions applies one type of record. `value` is null for a tombstone.

void apply_group(Group& group, const proto::ShareGroupMetadataKey&, const proto::ShareGroupMetadataValue* value) {
  if (value != nullptr) group.set_epoch(value->epoch, value->metadata_hash);
}

void apply_member(Group& group, const proto::ShareGroupMemberMetadataKey& key,
                  const proto::ShareGroupMemberMetadataValue* value) {
  if (value == nullptr) return group.remove_member(key.member_id);
  group.set_member_metadata(key.member_id, {.rack_id = std::optional<std::string>(value->rack_id),
                                            .client_id = std::string(value->client_id),
                                            .client_host = std::string(value->client_host),
                                            .topic_names = modern::sorted_names(value->subscribed_topic_names)});
}

void apply_current(Group& group, const proto::ShareGroupCurrentMemberAssignmentKey& key,
                   const proto::ShareGroupCurrentMemberAssignmentValue* value) {
  if (value != nullptr) {
    group.set_current(key.member_id, {value->member_epoch, value->previous_member_epoch,
                                      modern::assignment_of(value->assigned_partitions)});
  } else if (group.find(key.member_id) != nullptr) {
    group.set_current(key.member_id, {.epoch = modern::kLeaveEpoch});
  }
}

void apply_state_partitions(Group& group, const proto::ShareGroupStatePartitionMetadataKey&,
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

bool ShareGroups::owns_record(int16_t type) const {
  return type >= proto::ShareGroupMemberMetadataKey::kRecordType &&
         type <= proto::ShareGroupStatePartitionMetadataKey::kRecordType;
}

bool ShareGroups::replay(const coordinator::ReplayedRecord& record, int16_t type) {
  const auto apply_target = &modern::apply_partition_target<Traits, proto::ShareGroupTargetAssignmentMemberValue>;
  return replay_with(record, type, apply_target_epoch, apply_group, apply_member, apply_target, apply_current,
                     apply_state_partitions);
}

}  // namespace pelton::broker::share_group
