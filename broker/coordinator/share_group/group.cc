#include "broker/coordinator/share_group/group.h"

#include <algorithm>
#include <array>

namespace pelton::broker::share_group {
namespace {

constexpr std::string_view kEmptyState = "Empty";
constexpr std::string_view kStableState = "Stable";

}  // namespace

std::span<const std::string_view> all_states() {
  static constexpr std::array kStates{kEmptyState, kStableState};
  return kStates;
}

size_t MemberMetadata::memory_bytes() const {
  return (rack_id ? rack_id->size() : 0) + client_id.size() + client_host.size() + modern::memory_bytes(topic_names);
}

void Member::update_charge() {
  charge.set(sizeof(Member) + 2 * kNodeBytes + id.size() + metadata.memory_bytes() +
             modern::assignment_bytes(current.assigned));
}

int32_t Group::next_epoch() const { return modern::next_epoch(std::max(epoch(), target_epoch())); }

group::GroupStatus Group::status() const { return {kType, empty() ? kEmptyState : kStableState}; }

void Group::set_state_partitions(StatePartitions partitions) {
  add_bytes(partitions.memory_bytes(), state_partitions_.memory_bytes());
  state_partitions_ = std::move(partitions);
}

}  // namespace pelton::broker::share_group
