#include "broker/coordinator/share_group/group.h"

#include <algorithm>
#include <array>

#include "broker/coordinator/consumer/member.h"
#include "broker/coordinator/consumer/protocol_helpers.h"
#include "broker/coordinator/share_group/records.h"

namespace pelton::broker::share_group {
namespace {

constexpr std::string_view kEmptyState = "Empty";
constexpr std::string_view kStableState = "Stable";

size_t assignment_bytes(const assignor::Assignment& assignment) {
  size_t bytes = 0;
  for (const auto& topic : assignment) bytes += sizeof(topic) + topic.partitions.size() * sizeof(int32_t);
  return bytes;
}

size_t target_bytes(std::string_view member_id, const assignor::SharedAssignment& target) {
  return 2 * kNodeBytes + member_id.size() + (target ? assignment_bytes(*target) : 0);
}

void update_charge(Member& member) {
  member.charge.set(sizeof(Member) + kNodeBytes + member.id.size() + member.metadata.memory_bytes() +
                    assignment_bytes(member.current.assigned));
}

}  // namespace

std::span<const std::string_view> all_states() {
  static constexpr std::array kStates{kEmptyState, kStableState};
  return kStates;
}

size_t MemberMetadata::memory_bytes() const {
  return (rack_id ? rack_id->size() : 0) + client_id.size() + client_host.size() +
         consumer_group::memory_bytes(topic_names);
}

Group::Group(std::string id, GroupListener& listener, MemoryGauge& memory)
    : group::Group(kType, std::move(id)), listener_(listener), memory_(memory), charge_(memory) {
  charge_.set(sizeof(Group) + 2 * this->id().size() + kNodeBytes);
}

int32_t Group::next_epoch() const { return consumer_group::next_epoch(std::max(epoch_, target_epoch_)); }

Member* Group::find(std::string_view member_id) const {
  auto found = members_.find(member_id);
  return found == members_.end() ? nullptr : found->second.get();
}

assignor::SharedAssignment Group::target_of(std::string_view member_id) const {
  auto found = targets_.find(member_id);
  return found == targets_.end() ? nullptr : found->second;
}

group::GroupStatus Group::status() const { return {kType, members_.empty() ? kEmptyState : kStableState}; }

std::optional<std::string_view> Group::next_member_id(std::optional<std::string_view> after) const {
  auto found = after ? members_.upper_bound(*after) : members_.begin();
  if (found == members_.end()) return std::nullopt;
  return found->first;
}

group::MemberView Group::view_member(std::string_view member_id) const {
  const Member& member = *find(member_id);
  std::vector<group::MemberView::Topic> assignment;
  assignment.reserve(member.current.assigned.size());
  for (const auto& topic : member.current.assigned) assignment.push_back({topic.topic_id, topic.partitions});
  return {.client_id = member.metadata.client_id,
          .client_host = member.metadata.client_host,
          .assignment = std::move(assignment)};
}

void Group::add_tombstones(coordinator::RecordBuffer& records) const { add_group_tombstones(records, *this); }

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
  member.metadata = std::move(metadata);
  // The old subscription is released last, so that a topic in both stays subscribed.
  release(*std::exchange(member.subscription, subscribe(member.metadata.topic_names)));
  update_charge(member);
}

void Group::set_current(std::string_view member_id, CurrentAssignment current) {
  Member& member = find_or_add(member_id);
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
  release(*found->second->subscription);
  members_.erase(found);
}

void Group::set_state_partitions(StatePartitions partitions) {
  add_bytes(partitions.memory_bytes(), state_partitions_.memory_bytes());
  state_partitions_ = std::move(partitions);
}

Member& Group::find_or_add(std::string_view member_id) {
  if (Member* found = find(member_id)) return *found;
  auto owner = std::make_unique<Member>(*this, std::string(member_id), listener_, memory_);
  Member& member = *owner;
  members_.emplace(member.id, std::move(owner));
  member.subscription = subscribe({});
  return member;
}

const TopicNames* Group::subscribe(const TopicNames& names) {
  auto& [stored, members] = *subscriptions_.try_emplace(names, 0).first;
  if (++members > 1) return &stored;
  add_bytes(kNodeBytes + consumer_group::memory_bytes(stored), 0);
  for (const std::string& topic : stored) {
    if (++topics_[topic] > 1) continue;
    add_bytes(kTopicBytes + 2 * topic.size(), 0);
    listener_.subscription_changed(*this, topic, true);
  }
  return &stored;
}

void Group::release(const TopicNames& names) {
  auto subscription = subscriptions_.find(names);
  if (--subscription->second > 0) return;
  add_bytes(0, kNodeBytes + consumer_group::memory_bytes(names));
  for (const std::string& topic : names) {
    auto count = topics_.find(topic);
    if (--count->second > 0) continue;
    topics_.erase(count);
    add_bytes(0, kTopicBytes + 2 * topic.size());
    listener_.subscription_changed(*this, topic, false);
  }
  subscriptions_.erase(subscription);
}

}  // namespace pelton::broker::share_group
