#include "broker/coordinator/assignor/ownership.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace pelton::broker::assignor {
namespace {

struct OwnedPartition {
  uint32_t topic = 0;
  int32_t number = 0;
};

bool is_unchanged(const Input& input, const SharedAssignment& previous, std::span<const OwnedPartition> owned) {
  if (!previous) return owned.empty();
  size_t next = 0;
  for (const TopicAssignment& topic : *previous) {
    for (int32_t number : topic.partitions) {
      if (next == owned.size()) return false;
      if (owned[next].number != number || input.topics[owned[next].topic].id != topic.topic_id) return false;
      ++next;
    }
  }
  return next == owned.size();
}

SharedAssignment to_assignment(const Input& input, std::span<const OwnedPartition> owned) {
  if (owned.empty()) return nullptr;
  Assignment assignment;
  for (const OwnedPartition& partition : owned) {
    const Uuid& id = input.topics[partition.topic].id;
    if (assignment.empty() || assignment.back().topic_id != id) assignment.push_back({.topic_id = id});
    assignment.back().partitions.push_back(partition.number);
  }
  return std::make_shared<const Assignment>(std::move(assignment));
}

}  // namespace

Ownership::Ownership(const Input& input)
    : input_(input), starts_{0}, members_(input.subscriptions.size()), subscriptions_(input.topics.size()) {
  for (uint32_t member = 0; member < input.members.size(); ++member) {
    members_[input.members[member].subscription].push_back(member);
  }
  for (uint32_t subscription = 0; subscription < members_.size(); ++subscription) {
    if (members_[subscription].empty()) continue;
    for (uint32_t topic : input.subscriptions[subscription]) subscriptions_[topic].push_back(subscription);
  }
  // A topic without subscribers gets no entries, so every entry has a member that can own it.
  for (uint32_t topic = 0; topic < input.topics.size(); ++topic) {
    int32_t partitions = subscriptions_[topic].empty() ? 0 : std::max(input.topics[topic].partitions, 0);
    starts_.push_back(starts_.back() + static_cast<size_t>(partitions));
  }
  owners_.assign(starts_.back(), kNoOwner);
}

void Ownership::restore_previous_targets() {
  for (uint32_t index = 0; index < input_.members.size(); ++index) {
    const Member& member = input_.members[index];
    if (!member.target) continue;
    const std::vector<uint32_t>& subscribed = input_.subscriptions[member.subscription];
    auto id_of = [this](uint32_t topic) -> const Uuid& { return input_.topics[topic].id; };
    for (const TopicAssignment& previous : *member.target) {
      auto topic = std::ranges::lower_bound(subscribed, previous.topic_id, {}, id_of);
      if (topic == subscribed.end() || id_of(*topic) != previous.topic_id) continue;
      std::span<uint32_t> owners = of(*topic);
      for (int32_t number : previous.partitions) {
        if (number >= 0 && std::cmp_less(number, owners.size())) owners[static_cast<size_t>(number)] = index;
      }
    }
  }
}

std::vector<size_t> Ownership::count_loads() const {
  std::vector<size_t> loads(input_.members.size());
  for (uint32_t owner : owners_) {
    if (owner != kNoOwner) ++loads[owner];
  }
  return loads;
}

size_t Ownership::count_subscribers(uint32_t topic) const {
  size_t count = 0;
  for (uint32_t subscription : subscriptions_[topic]) count += members_[subscription].size();
  return count;
}

std::vector<SharedAssignment> Ownership::build_targets() const {
  // A counting sort groups the partitions by owner, so an unchanged target costs no allocation.
  std::vector<size_t> loads = count_loads();
  std::vector<size_t> ends(loads.size());
  std::exclusive_scan(loads.begin(), loads.end(), ends.begin(), size_t{0});
  std::vector<OwnedPartition> sorted(owners_.size());
  for (uint32_t topic = 0; topic < input_.topics.size(); ++topic) {
    for (size_t position = starts_[topic]; position < starts_[topic + 1]; ++position) {
      sorted[ends[owners_[position]]++] = {topic, static_cast<int32_t>(position - starts_[topic])};
    }
  }
  std::vector<SharedAssignment> targets;
  targets.reserve(loads.size());
  for (size_t member = 0; member < loads.size(); ++member) {
    auto owned = std::span(sorted).subspan(ends[member] - loads[member], loads[member]);
    const SharedAssignment& previous = input_.members[member].target;
    targets.push_back(is_unchanged(input_, previous, owned) ? previous : to_assignment(input_, owned));
  }
  return targets;
}

}  // namespace pelton::broker::assignor
