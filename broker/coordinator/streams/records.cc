#include "broker/coordinator/streams/records.h"

#include <span>

#include "broker/coordinator/streams/arena_copy.h"

namespace pelton::broker::streams_group {

using modern::encodable;

void add_group_metadata(RecordBuffer& out, std::string_view group_id, const GroupMetadata& metadata) {
  using Value = proto::StreamsGroupMetadataValue;
  proto::Arena arena(SIZE_MAX);
  const Value value{
      .epoch = metadata.epoch,
      .metadata_hash = metadata.metadata_hash,
      .validated_topology_epoch = metadata.validated_topology_epoch,
      .last_assignment_configs = copy_properties<Value::LastAssignmentConfig>(arena, metadata.assignment_configs),
      .stored_description_topology_epoch = metadata.stored_description_epoch,
      .failed_description_topology_epoch = metadata.failed_description_epoch};
  out.add(proto::StreamsGroupMetadataKey{group_id}, value, 0);
}

void add_topology(RecordBuffer& out, std::string_view group_id, const Topology& topology) {
  out.add(proto::StreamsGroupTopologyKey{group_id}, topology.record(), 0);
}

void add_member_metadata(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                         const MemberMetadata& metadata) {
  using Value = proto::StreamsGroupMemberMetadataValue;
  proto::Arena arena(SIZE_MAX);
  Value::Endpoint endpoint;
  if (metadata.endpoint) endpoint = {metadata.endpoint->host, metadata.endpoint->port};
  const Value value{.instance_id = metadata.instance_id,
                    .rack_id = metadata.rack_id,
                    .client_id = metadata.client_id,
                    .client_host = metadata.client_host,
                    .rebalance_timeout_ms = metadata.rebalance_timeout_ms,
                    .topology_epoch = metadata.topology_epoch,
                    .process_id = metadata.process_id,
                    .user_endpoint = metadata.endpoint ? &endpoint : nullptr,
                    .client_tags = copy_properties<Value::KeyValue>(arena, metadata.client_tags)};
  out.add(proto::StreamsGroupMemberMetadataKey{group_id, member_id}, value, 0);
}

void Traits::add_member_target(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                               const Tasks* target) {
  using Value = proto::StreamsGroupTargetAssignmentMemberValue;
  proto::Arena arena(SIZE_MAX);
  auto ids = [&](Role role) { return copy_task_ids<Value::TaskIds>(arena, (*target)[role]); };
  out.add(proto::StreamsGroupTargetAssignmentMemberKey{group_id, member_id},
          Value{ids(kActive), ids(kStandby), ids(kWarmup)}, 0);
}

void add_current_assignment(RecordBuffer& out, std::string_view group_id, std::string_view member_id,
                            const CurrentAssignment& current) {
  using Value = proto::StreamsGroupCurrentMemberAssignmentValue;
  proto::Arena arena(SIZE_MAX);
  auto ids = [&](const Tasks& tasks, Role role) {
    return copy_array<Value::TaskIds>(arena, tasks[role].entries(), [&](const TaskSet::Entry& entry) {
      Value::TaskIds stored{entry.subtopology, encodable(entry.partitions)};
      if (role == kActive) stored.assignment_epochs = encodable(entry.epochs);
      return stored;
    });
  };
  const Value value{.member_epoch = current.epoch,
                    .previous_member_epoch = current.previous_epoch,
                    .state = static_cast<int8_t>(current.state),
                    .active_tasks = ids(current.assigned, kActive),
                    .standby_tasks = ids(current.assigned, kStandby),
                    .warmup_tasks = ids(current.assigned, kWarmup),
                    .active_tasks_pending_revocation = ids(current.revoking, kActive),
                    .standby_tasks_pending_revocation = ids(current.revoking, kStandby),
                    .warmup_tasks_pending_revocation = ids(current.revoking, kWarmup)};
  out.add(proto::StreamsGroupCurrentMemberAssignmentKey{group_id, member_id}, value, 0);
}

// Apache Kafka's replay requires this order.
void Group::add_tombstones(RecordBuffer& out) const {
  for (const auto& [member_id, member] : members()) CommonRecords::add_member_tombstones(out, id(), member_id);
  CommonRecords::add_target_tombstones(out, *this);
  out.add_tombstone(proto::StreamsGroupTopologyKey{id()});
  out.add_tombstone(proto::StreamsGroupMetadataKey{id()});
}

}  // namespace pelton::broker::streams_group
