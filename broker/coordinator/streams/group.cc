#include "broker/coordinator/streams/group.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>
#include <vector>

#include "broker/coordinator/streams/endpoints.h"
#include "broker/coordinator/streams/records.h"

namespace pelton::broker::streams_group {
namespace {

using proto::ErrorCode;

constexpr int16_t kCommitWithMemberEpochFrom = 9;

size_t target_bytes(std::string_view member_id, const Tasks& target) {
  return 2 * kNodeBytes + member_id.size() + sizeof(target) + memory_bytes(target);
}

}  // namespace

std::span<const std::string_view> all_states() {
  static constexpr std::array<std::string_view, 5> kNames{"Empty", "NotReady", "Assigning", "Reconciling", "Stable"};
  return kNames;
}

Group::Group(std::string id, GroupListener& listener, MemoryGauge& memory)
    : group::Group(kType, std::move(id)),
      listener_(listener),
      memory_(memory),
      charge_(memory),
      endpoints_charge_(memory) {
  charge_.set(sizeof(Group) + 2 * this->id().size() + kNodeBytes);
}

GroupState Group::state() const {
  if (members_.empty()) return GroupState::kEmpty;
  if (!topology_ || topology_->epoch() != metadata_.validated_topology_epoch) return GroupState::kNotReady;
  if (epoch() > target_epoch_) return GroupState::kAssigning;
  auto stable = stable_members_by_epoch_.find(target_epoch_);
  const bool all = stable != stable_members_by_epoch_.end() && stable->second == members_.size();
  return all ? GroupState::kStable : GroupState::kReconciling;
}

Member* Group::find(std::string_view member_id) const {
  auto found = members_.find(member_id);
  return found == members_.end() ? nullptr : found->second.get();
}

Member* Group::find_static(std::string_view instance_id) const {
  auto found = members_by_instance_.find(instance_id);
  return found == members_by_instance_.end() ? nullptr : found->second;
}

const SharedTasks& Group::target_of(std::string_view member_id) const {
  static const SharedTasks kEmpty = std::make_shared<const Tasks>();
  auto found = targets_.find(member_id);
  return found == targets_.end() ? kEmpty : found->second;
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

std::optional<std::string_view> Group::next_member_id(std::optional<std::string_view> after) const {
  auto found = after ? members_.upper_bound(*after) : members_.begin();
  if (found == members_.end()) return std::nullopt;
  return found->first;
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

ErrorCode Group::validate_offset_commit(const group::Committer& committer) const {
  const auto& [member_id, instance_id, epoch, version, transactional] = committer;
  // Administrators may commit to an empty group, and TxnOffsetCommit before version 3 cannot name a member.
  if (epoch < 0 && members_.empty()) return ErrorCode::kNone;
  if (transactional && epoch == -1 && member_id.empty() && !instance_id) return ErrorCode::kNone;
  const Member* member = find(member_id);
  if (member == nullptr) return ErrorCode::kUnknownMemberId;
  if (!transactional && version < kCommitWithMemberEpochFrom) return ErrorCode::kUnsupportedVersion;
  return epoch > member->current.epoch ? ErrorCode::kStaleMemberEpoch : ErrorCode::kNone;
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

ErrorCode Group::validate_offset_fetch(std::optional<std::string_view> member_id, int32_t epoch) const {
  if (!member_id && epoch < 0) return ErrorCode::kNone;
  const Member* member = member_id ? find(*member_id) : nullptr;
  if (member == nullptr) return ErrorCode::kUnknownMemberId;
  return epoch == member->current.epoch ? ErrorCode::kNone : ErrorCode::kStaleMemberEpoch;
}

bool Group::subscribed_to(std::string_view topic) const {
  return !members_.empty() && topology_ && topology_->reader_of(topic) != nullptr;
}

void Group::add_tombstones(RecordBuffer& records) const { add_group_tombstones(records, *this); }

void Group::set_metadata(GroupMetadata metadata) {
  add_bytes(memory_bytes(metadata.assignment_configs), memory_bytes(metadata_.assignment_configs));
  if (metadata.metadata_hash != metadata_.metadata_hash) drop_endpoints();
  metadata_ = std::move(metadata);
}

void Group::set_topology(std::shared_ptr<const Topology> topology) {
  add_bytes(topology ? topology->memory_bytes() : 0, topology_ ? topology_->memory_bytes() : 0);
  if (topology_) listener_.topology_changed(*this, *topology_, false);
  topology_ = std::move(topology);
  if (topology_) listener_.topology_changed(*this, *topology_, true);
  transient.configured = nullptr;
  drop_endpoints();
}

void Group::set_target_epoch(int32_t epoch, int64_t timestamp_ms) {
  target_epoch_ = epoch;
  target_timestamp_ms_ = timestamp_ms;
}

void Group::set_member_metadata(std::string_view member_id, MemberMetadata metadata) {
  Member& member = find_or_add(member_id);
  index_instance(member, false);
  member.metadata = std::move(metadata);
  index_instance(member, true);
  member.update_charge();
}

void Group::set_current(std::string_view member_id, CurrentAssignment current) {
  Member& member = find_or_add(member_id);
  index_current(member, false);
  member.current = std::move(current);
  index_current(member, true);
  member.update_charge();
}

void Group::set_target(std::string_view member_id, SharedTasks target) {
  if (auto old = targets_.find(member_id); old != targets_.end()) {
    add_bytes(0, target_bytes(member_id, *old->second));
    targets_.erase(old);
  }
  if (!target) return;
  add_bytes(target_bytes(member_id, *target), 0);
  targets_.emplace(member_id, std::move(target));
}

void Group::remove_member(std::string_view member_id) {
  auto found = members_.find(member_id);
  if (found == members_.end()) return;
  index_instance(*found->second, false);
  index_current(*found->second, false);
  members_.erase(found);
  drop_endpoints();
}

Member& Group::find_or_add(std::string_view member_id) {
  if (Member* found = find(member_id)) return *found;
  auto owner = std::make_unique<Member>(*this, std::string(member_id), listener_, memory_);
  Member& member = *owner;
  members_.emplace(member.id, std::move(owner));
  index_current(member, true);
  return member;
}

void Group::index_instance(Member& member, bool add) {
  const std::optional<std::string>& instance_id = member.metadata.instance_id;
  if (!instance_id) return;
  if (add) {
    members_by_instance_[*instance_id] = &member;
  } else if (find_static(*instance_id) == &member) {
    members_by_instance_.erase(*instance_id);
  }
}

void Group::index_current(const Member& member, bool add) {
  const CurrentAssignment& current = member.current;
  if (current.state == MemberState::kStable) consumer_group::adjust_count(stable_members_by_epoch_, current.epoch, add);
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
