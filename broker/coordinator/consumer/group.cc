#include "broker/coordinator/consumer/group.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/coordinator/consumer/records.h"

namespace pelton::broker::consumer_group {
namespace {

using proto::ErrorCode;

constexpr int16_t kCommitWithMemberEpochFrom = 9;

std::optional<std::string_view> most_frequent(const NameCounts& counts) {
  if (counts.empty()) return std::nullopt;
  return std::ranges::max_element(counts, {}, &NameCounts::value_type::second)->first;
}

ErrorCode stale_epoch_error(const Member& member) {
  return member.is_classic() ? ErrorCode::kIllegalGeneration : ErrorCode::kStaleMemberEpoch;
}

size_t target_bytes(std::string_view member_id, const assignor::SharedAssignment& target) {
  size_t bytes = 2 * kNodeBytes + member_id.size();
  if (!target) return bytes;
  for (const auto& topic : *target) bytes += sizeof(topic) + topic.partitions.size() * sizeof(int32_t);
  return bytes;
}

size_t regex_bytes(std::string_view regex, const ResolvedRegex& resolved) {
  return 2 * kNodeBytes + regex.size() + memory_bytes(resolved.topics);
}

}  // namespace

std::string_view name_of(GroupState state) {
  switch (state) {
    case GroupState::kEmpty:
      return "Empty";
    case GroupState::kAssigning:
      return "Assigning";
    case GroupState::kReconciling:
      return "Reconciling";
    case GroupState::kStable:
      break;
  }
  return "Stable";
}

// An older epoch is valid for a partition that the member has owned without interruption since then (KIP-1251).
ErrorCode CommitCheck::check_partition(Uuid topic_id, int32_t partition) const {
  if (stale_member == nullptr) return error;
  std::optional<int32_t> since = assignment_epoch(stale_member->current.assigned, topic_id, partition);
  if (!since) since = assignment_epoch(stale_member->current.revoking, topic_id, partition);
  return since && epoch >= *since ? ErrorCode::kNone : stale_epoch_error(*stale_member);
}

Group::Group(std::string id, GroupListener& listener, MemoryGauge& memory)
    : group::Group(kType, std::move(id)), listener_(listener), memory_(memory), charge_(memory) {
  charge_.set(sizeof(Group) + 2 * this->id().size() + kNodeBytes);
}

GroupState Group::state() const {
  if (members_.empty()) return GroupState::kEmpty;
  if (epoch_ > target_epoch_) return GroupState::kAssigning;
  auto stable = stable_members_by_epoch_.find(target_epoch_);
  bool all = stable != stable_members_by_epoch_.end() && stable->second == members_.size();
  return all ? GroupState::kStable : GroupState::kReconciling;
}

Member* Group::find(std::string_view member_id) const {
  auto found = members_by_id_.find(member_id);
  return found == members_by_id_.end() ? nullptr : found->second;
}

Member* Group::find_static(std::string_view instance_id) const {
  auto found = members_by_instance_.find(instance_id);
  return found == members_by_instance_.end() ? nullptr : found->second;
}

const assignor::SharedAssignment& Group::target_of(std::string_view member_id) const {
  static const assignor::SharedAssignment kEmpty;
  auto found = targets_.find(member_id);
  return found == targets_.end() ? kEmpty : found->second;
}

bool Group::is_owned(Uuid topic_id, int32_t partition) const { return owners_.contains({topic_id, partition}); }

bool Group::waits_for_unreleased_partition(const Member& member) const {
  const assignor::SharedAssignment& target = target_of(member.id);
  if (member.current.state != MemberState::kUnreleasedPartitions || !target) return false;
  for (const auto& topic : *target) {
    for (int32_t partition : topic.partitions) {
      if (is_owned(topic.topic_id, partition) && !assignment_epoch(member.current.assigned, topic.topic_id, partition))
        return true;
    }
  }
  return false;
}

bool Group::is_subscribed(const MemberMetadata& member, std::string_view topic) const {
  if (std::binary_search(member.topic_names.begin(), member.topic_names.end(), topic)) return true;
  auto resolved = regexes_.find(member.regex);
  return resolved != regexes_.end() &&
         std::binary_search(resolved->second.topics.begin(), resolved->second.topics.end(), topic);
}

size_t Group::subscriber_count(const SharedSubscription& subscription) const {
  auto found = subscriptions_.find(subscription);
  return found == subscriptions_.end() ? 0 : found->second;
}

std::optional<std::string_view> Group::preferred_assignor() const { return most_frequent(assignors_); }

std::optional<std::string> Group::preferred_assignor_after(const std::optional<std::string>& before,
                                                           const std::optional<std::string>& after) const {
  NameCounts counts = assignors_;
  if (before) adjust_count(counts, *before, false);
  if (after) adjust_count(counts, *after, true);
  return std::optional<std::string>(most_frequent(counts));
}

CommitCheck Group::check_commit(const group::Committer& committer) const {
  const auto& [member_id, instance_id, epoch, version, transactional] = committer;
  // Administrators and consumers with a manual assignment may commit to an empty group.
  if (epoch < 0 && members_.empty()) return {};
  // TxnOffsetCommit before version 3 cannot name a member.
  if (transactional && epoch == -1 && member_id.empty() && !instance_id) return {};
  const Member* member = find(member_id);
  if (member == nullptr) return {.error = ErrorCode::kUnknownMemberId};
  if (!transactional && !member->is_classic() && version < kCommitWithMemberEpochFrom)
    return {.error = ErrorCode::kUnsupportedVersion};
  if (epoch == member->current.epoch) return {};
  if (epoch > member->current.epoch) return {.error = stale_epoch_error(*member)};
  return {.stale_member = member, .epoch = epoch};
}

ErrorCode Group::validate_offset_commit(const group::Committer& committer) const {
  return check_commit(committer).error;
}

ErrorCode Group::validate_partition_commit(const group::Committer& committer, Uuid topic_id, int32_t partition) const {
  return check_commit(committer).check_partition(topic_id, partition);
}

ErrorCode Group::validate_offset_fetch(std::optional<std::string_view> member_id, int32_t epoch) const {
  if (!member_id && epoch < 0) return ErrorCode::kNone;
  const Member* member = member_id ? find(*member_id) : nullptr;
  if (member == nullptr) return ErrorCode::kUnknownMemberId;
  return epoch == member->current.epoch ? ErrorCode::kNone : stale_epoch_error(*member);
}

std::optional<std::string_view> Group::next_member_id(std::optional<std::string_view> after) const {
  auto found = after ? members_.upper_bound(*after) : members_.begin();
  if (found == members_.end()) return std::nullopt;
  return found->first;
}

group::MemberView Group::view_member(std::string_view member_id) const {
  const Member& member = *find(member_id);
  std::vector<group::MemberView::Topic> assignment;
  assignment.reserve(member.current.assigned.size());
  for (const OwnedTopic& topic : member.current.assigned) assignment.push_back({topic.topic_id, topic.partitions});
  return {.instance_id = member.metadata.instance_id,
          .client_id = member.metadata.client_id,
          .client_host = member.metadata.client_host,
          .assignment = std::move(assignment)};
}

void Group::add_tombstones(RecordBuffer& records) const { add_group_tombstones(records, *this); }

void Group::before_erase() {
  for (const auto& [topic, count] : topics_) listener_.subscription_changed(*this, topic, false);
}

void Group::set_epoch(int32_t epoch, int64_t metadata_hash) {
  epoch_ = epoch;
  metadata_hash_ = metadata_hash;
}

void Group::set_target_epoch(int32_t epoch, int64_t timestamp_ms) {
  target_epoch_ = epoch;
  target_timestamp_ms_ = timestamp_ms;
}

void Group::set_metadata(std::string_view member_id, MemberMetadata metadata) {
  Member& member = find_or_add(member_id);
  count_metadata(member, false);
  member.metadata = std::move(metadata);
  count_metadata(member, true);
  // The old subscription is released last, so that a topic in both stays subscribed.
  SharedSubscription before = member.subscription;
  subscribe(member);
  release(before);
  update_charge(member);
}

void Group::set_current(std::string_view member_id, CurrentAssignment current) {
  Member& member = find_or_add(member_id);
  count_current(current, true);
  count_current(member.current, false);
  member.current = std::move(current);
  update_charge(member);
}

void Group::set_target(std::string_view member_id, assignor::SharedAssignment target) {
  remove_target(member_id);
  add_bytes(target_bytes(member_id, target), 0);
  targets_.emplace(member_id, std::move(target));
}

void Group::remove_target(std::string_view member_id) {
  auto found = targets_.find(member_id);
  if (found == targets_.end()) return;
  add_bytes(0, target_bytes(member_id, found->second));
  targets_.erase(found);
}

void Group::remove_member(std::string_view member_id) {
  auto found = members_.find(member_id);
  if (found == members_.end()) return;
  Member& member = *found->second;
  count_metadata(member, false);
  count_current(member.current, false);
  release(member.subscription);
  members_by_id_.erase(member.id);
  members_.erase(found);
}

void Group::set_regex(std::string_view regex, std::optional<ResolvedRegex> resolved) {
  if (resolved) {
    for (const std::string& topic : resolved->topics) count_topic(topic, true);
    add_bytes(regex_bytes(regex, *resolved), 0);
  }
  if (auto old = regexes_.find(regex); old != regexes_.end()) {
    for (const std::string& topic : old->second.topics) count_topic(topic, false);
    add_bytes(0, regex_bytes(regex, old->second));
    regexes_.erase(old);
  }
  if (resolved) regexes_.emplace(regex, std::move(*resolved));
}

Member& Group::find_or_add(std::string_view member_id) {
  if (Member* found = find(member_id)) return *found;
  auto owner = std::make_unique<Member>(*this, std::string(member_id), listener_, memory_);
  Member& member = *owner;
  members_.emplace(member.id, std::move(owner));
  members_by_id_.emplace(member.id, &member);
  count_current(member.current, true);
  subscribe(member);
  return member;
}

void Group::count_metadata(Member& member, bool add) {
  const MemberMetadata& metadata = member.metadata;
  if (metadata.instance_id && add) members_by_instance_[*metadata.instance_id] = &member;
  if (metadata.instance_id && !add && find_static(*metadata.instance_id) == &member)
    members_by_instance_.erase(*metadata.instance_id);
  if (!metadata.regex.empty()) adjust_count(regex_counts_, metadata.regex, add);
  if (metadata.server_assignor) adjust_count(assignors_, *metadata.server_assignor, add);
  if (!metadata.classic) return;
  classic_members_ = add ? classic_members_ + 1 : classic_members_ - 1;
  // A member that lists a protocol twice counts once.
  std::set<std::string_view> seen;
  for (const ClassicProtocol& protocol : metadata.classic->protocols) {
    if (seen.insert(protocol.name).second) adjust_count(classic_protocols_, protocol.name, add);
  }
}

void Group::subscribe(Member& member) {
  auto wanted = std::make_shared<const Subscription>(member.metadata.topic_names, member.metadata.regex);
  auto entry = subscriptions_.try_emplace(std::move(wanted), 0).first;
  member.subscription = entry->first;
  if (++entry->second == 1) count_subscription(*entry->first, true);
}

void Group::release(const SharedSubscription& subscription) {
  if (adjust_count(subscriptions_, subscription, false)) count_subscription(*subscription, false);
}

void Group::count_subscription(const Subscription& subscription, bool add) {
  for (const std::string& topic : subscription.topic_names) count_topic(topic, add);
  size_t bytes = 3 * kNodeBytes + 2 * subscription.regex.size() + memory_bytes(subscription.topic_names);
  add_bytes(add ? bytes : 0, add ? 0 : bytes);
}

void Group::count_current(const CurrentAssignment& current, bool add) {
  if (current.state == MemberState::kStable) adjust_count(stable_members_by_epoch_, current.epoch, add);
  for (const OwnedTopics* topics : {&current.assigned, &current.revoking}) {
    for (const OwnedTopic& topic : *topics) {
      for (int32_t partition : topic.partitions) adjust_count(owners_, PartitionKey{topic.topic_id, partition}, add);
    }
  }
}

void Group::count_topic(const std::string& topic, bool add) {
  if (!adjust_count(topics_, topic, add)) return;
  size_t bytes = kTopicBytes + 2 * topic.size();
  add_bytes(add ? bytes : 0, add ? 0 : bytes);
  listener_.subscription_changed(*this, topic, add);
}

void Group::update_charge(Member& member) {
  member.charge.set(sizeof(Member) + 2 * kNodeBytes + member.id.size() + member.metadata.memory_bytes() +
                    member.current.memory_bytes());
}

}  // namespace pelton::broker::consumer_group
