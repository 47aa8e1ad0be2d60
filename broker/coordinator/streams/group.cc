#include "broker/coordinator/streams/group.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>
#include <vector>

#include "broker/coordinator/streams/endpoints.h"
#include "broker/coordinator/streams/records.h"

namespace pelton::broker::streams_group {

using proto::ErrorCode;

std::span<const std::string_view> all_states() {
  static constexpr std::array<std::string_view, 5> kNames{"Empty", "NotReady", "Assigning", "Reconciling", "Stable"};
  return kNames;
}

GroupState Group::state() const {
  if (empty()) return GroupState::kEmpty;
  if (!topology_ || topology_->epoch() != metadata_.validated_topology_epoch) return GroupState::kNotReady;
  if (epoch() > target_epoch()) return GroupState::kAssigning;
  return all_members_reached_target() ? GroupState::kStable : GroupState::kReconciling;
}

bool Group::is_free_for(const Member& member, const Task& task, Role role) const {
  auto holders = holders_.find(task.subtopology);
  if (holders == holders_.end()) return true;
  const auto [first, end] = holders->second.equal_range(task.partition);
  return std::none_of(first, end, [&](const auto& entry) {
    const Holder& holder = entry.second;
    if (holder.member == &member) return false;
    return (role == kActive && holder.role == kActive) ||
           holder.member->metadata.process_id == member.metadata.process_id;
  });
}

void Group::set_admitted_tasks(size_t tasks) {
  admitted_tasks_ = tasks;
  update_reservation();
}

void Group::update_reservation() {
  reservation_.set((admitted_tasks_ - std::min(admitted_tasks_, held_active_tasks_)) * Member::kHeldTaskBytes);
}

std::shared_ptr<const EndpointList> Group::endpoints() {
  if (endpoints_) return *endpoints_;
  std::shared_ptr<const EndpointList> list = list_endpoints(*this, listener_.catalog());
  endpoints_charge_.set(list ? list->arena.reserved() : 0);
  endpoints_ = list;
  return list;
}

void Group::endpoints_changed() {
  transient.endpoint_epoch = transient.endpoint_epoch % std::numeric_limits<int32_t>::max() + 1;
  drop_endpoints();
}

void Group::drop_endpoints() {
  endpoints_.reset();
  endpoints_charge_.set(0);
}

group::MemberView Group::view_member(std::string_view member_id) const {
  const Member& member = *find(member_id);
  std::vector<group::MemberView::Topic> assignment;
  if (topology_) {
    for (const auto& [topic, partitions] : inputs_of(member.current.assigned[kActive], *topology_, listener_.catalog()))
      assignment.push_back({topic->id, partitions});
  }
  return {.instance_id = member.metadata.instance_id,
          .client_id = member.metadata.client_id,
          .client_host = member.metadata.client_host,
          .assignment = std::move(assignment)};
}

// An older epoch is valid for a task that has been active on the member without interruption since then.
ErrorCode Group::validate_partition_commit(const group::Committer& committer, Uuid topic_id, int32_t partition) const {
  const Member* member = find(committer.member_id);
  if (member == nullptr || committer.generation == member->current.epoch) return ErrorCode::kNone;
  const TopicInfo* topic = listener_.catalog().find(topic_id);
  const Subtopology* reader = topic != nullptr && topology_ ? topology_->reader_of(topic->name) : nullptr;
  if (reader == nullptr) return ErrorCode::kStaleMemberEpoch;
  const Task task{reader->subtopology_id, partition};
  std::optional<int32_t> since = member->current.assigned[kActive].epoch_of(task);
  if (!since) since = member->current.revoking[kActive].epoch_of(task);
  return since && committer.generation >= *since ? ErrorCode::kNone : ErrorCode::kStaleMemberEpoch;
}

bool Group::subscribed_to(std::string_view topic) const {
  return !empty() && topology_ && topology_->reader_of(topic) != nullptr;
}

void Group::set_metadata(GroupMetadata metadata) {
  add_bytes(memory_bytes(metadata.assignment_configs), memory_bytes(metadata_.assignment_configs));
  if (metadata.metadata_hash != metadata_.metadata_hash) drop_endpoints();
  set_epoch(metadata.epoch, metadata.metadata_hash);
  metadata_ = std::move(metadata);
}

void Group::set_topology(std::shared_ptr<const Topology> topology) {
  add_bytes(topology ? topology->memory_bytes() : 0, topology_ ? topology_->memory_bytes() : 0);
  report_topics(false);
  topology_ = std::move(topology);
  report_topics(true);
  transient.configured = nullptr;
  drop_endpoints();
}

void Group::report_topics(bool used) {
  if (!topology_) return;
  for (std::string_view topic : topology_->required_topics()) listener_.topic_use_changed(*this, topic, used);
}

void Group::index_current(const Member& member, bool add) {
  const CurrentAssignment& current = member.current;
  auto index = [&](const TaskSet::Entry& entry, Holder holder) {
    Holders& holders = holders_[entry.subtopology];
    for (int32_t partition : entry.partitions) {
      if (add) {
        holders.emplace(partition, holder);
      } else {
        const auto [first, end] = holders.equal_range(partition);
        holders.erase(std::find(first, end, Holders::value_type(partition, holder)));
      }
    }
    if (holders.empty()) holders_.erase(entry.subtopology);
  };
  for (const Tasks* tasks : {&current.assigned, &current.revoking}) {
    for (Role role : kRoles) {
      for (const TaskSet::Entry& entry : (*tasks)[role].entries()) index(entry, {&member, role});
    }
  }
  const size_t active = current.assigned[kActive].size() + current.revoking[kActive].size();
  held_active_tasks_ = add ? held_active_tasks_ + active : held_active_tasks_ - active;
  update_reservation();
}

}  // namespace pelton::broker::streams_group
