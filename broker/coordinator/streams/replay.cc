// Replays the records of streams groups.
#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/coordinator/streams/streams_groups.h"

namespace pelton::broker::streams_group {
namespace {

using StoredAssignment = proto::StreamsGroupCurrentMemberAssignmentValue;

// Records of Apache Kafka 4.1 have no assignment epochs. Their tasks get the member's epoch.
TaskSet active_tasks_of(std::span<const StoredAssignment::TaskIds> stored, int32_t member_epoch) {
  std::vector<Task> tasks;
  for (const auto& [subtopology, partitions, epochs] : stored) {
    const bool has_epochs = epochs && epochs->size() == partitions.size();
    for (size_t i = 0; i < partitions.size(); ++i)
      tasks.push_back({subtopology, partitions[i], has_epochs ? (*epochs)[i] : std::max(member_epoch, 0)});
  }
  return TaskSet(std::move(tasks));
}

CurrentAssignment current_of(const StoredAssignment& value) {
  const bool known = value.state >= std::to_underlying(MemberState::kStable) &&
                     value.state <= std::to_underlying(MemberState::kUnreleasedTasks);
  return {.epoch = value.member_epoch,
          .previous_epoch = value.previous_member_epoch,
          .state = known ? static_cast<MemberState>(value.state) : MemberState::kUnknown,
          .assigned = {active_tasks_of(value.active_tasks, value.member_epoch), TaskSet::of(value.standby_tasks),
                       TaskSet::of(value.warmup_tasks)},
          .revoking = {active_tasks_of(value.active_tasks_pending_revocation, value.member_epoch),
                       TaskSet::of(value.standby_tasks_pending_revocation),
                       TaskSet::of(value.warmup_tasks_pending_revocation)}};
}

// The functions below apply one type of record. `value` is null for a tombstone.

void apply_group(Group& group, const proto::StreamsGroupMetadataKey&, const proto::StreamsGroupMetadataValue* value) {
  if (value == nullptr) return;
  GroupMetadata metadata{.epoch = value->epoch,
                         .metadata_hash = value->metadata_hash,
                         .validated_topology_epoch = value->validated_topology_epoch,
                         .stored_description_epoch = value->stored_description_topology_epoch,
                         .failed_description_epoch = value->failed_description_topology_epoch};
  if (value->last_assignment_configs) metadata.assignment_configs = properties_of(*value->last_assignment_configs);
  group.set_metadata(std::move(metadata));
}

void apply_member(Group& group, const proto::StreamsGroupMemberMetadataKey& key,
                  const proto::StreamsGroupMemberMetadataValue* value) {
  if (value == nullptr) return group.remove_member(key.member_id);
  MemberMetadata metadata{.instance_id = std::optional<std::string>(value->instance_id),
                          .rack_id = std::optional<std::string>(value->rack_id),
                          .client_id = std::string(value->client_id),
                          .client_host = std::string(value->client_host),
                          .rebalance_timeout_ms = value->rebalance_timeout_ms,
                          .topology_epoch = value->topology_epoch,
                          .process_id = std::string(value->process_id),
                          .client_tags = properties_of(value->client_tags)};
  if (const auto* endpoint = value->user_endpoint) metadata.endpoint = {std::string(endpoint->host), endpoint->port};
  group.set_member_metadata(key.member_id, std::move(metadata));
}

void apply_target(Group& group, const proto::StreamsGroupTargetAssignmentMemberKey& key,
                  const proto::StreamsGroupTargetAssignmentMemberValue* value) {
  if (value == nullptr) return group.remove_target(key.member_id);
  Tasks target{TaskSet::of(value->active_tasks), TaskSet::of(value->standby_tasks), TaskSet::of(value->warmup_tasks)};
  group.set_target(key.member_id, std::make_shared<const Tasks>(std::move(target)));
}

void apply_current(Group& group, const proto::StreamsGroupCurrentMemberAssignmentKey& key,
                   const StoredAssignment* value) {
  if (value != nullptr) return group.set_current(key.member_id, current_of(*value));
  if (group.find(key.member_id) != nullptr) group.set_current(key.member_id, {kLeaveEpoch, kLeaveEpoch});
}

void apply_topology(Group& group, const proto::StreamsGroupTopologyKey&,
                    const proto::StreamsGroupTopologyValue* value) {
  group.set_topology(value != nullptr ? std::make_shared<const Topology>(*value) : nullptr);
}

}  // namespace

bool StreamsGroups::owns_record(int16_t type) const {
  return type == proto::StreamsGroupMetadataKey::kRecordType ||
         (type >= proto::StreamsGroupMemberMetadataKey::kRecordType &&
          type <= proto::StreamsGroupTopologyKey::kRecordType);
}

bool StreamsGroups::replay(const coordinator::ReplayedRecord& record, int16_t type) {
  return replay_with(record, type, apply_target_epoch, apply_group, apply_member, apply_target, apply_current,
                     apply_topology);
}

}  // namespace pelton::broker::streams_group
