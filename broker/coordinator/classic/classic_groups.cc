#include "broker/coordinator/classic/classic_groups.h"

#include <utility>

#include "reactor/base/check.h"

namespace pelton::broker::group {

using proto::ErrorCode;

ClassicGroups::ClassicGroups(const GroupConfig& config, coordinator::Environment& environment,
                             coordinator::RecordWriter& writer, MemoryGauge& memory,
                             GroupOwner& owner, GroupMap& groups)
    : config_(config),
      environment_(environment),
      writer_(writer),
      memory_(memory),
      owner_(owner),
      groups_(groups) {}

ClassicGroups::Entry* ClassicGroups::entry(std::string_view group_id, uint64_t incarnation) const {
  Entry* found = entry(group_id);
  return found != nullptr && found->incarnation == incarnation ? found : nullptr;
}

ClassicGroups::Entry& ClassicGroups::create(std::string_view group_id, GroupState state) {
  auto created = std::make_unique<Entry>(*this, std::string(group_id), state, now_ms());
  Entry& group = *created;
  const bool added = groups_.add(std::move(created));
  CHECK(added, "the id of a new group is free");
  return group;
}

ClassicGroup& ClassicGroups::put(std::string_view group_id, GroupState state) {
  return create(group_id, state);
}

void ClassicGroups::start_timer(Timer& timer, int64_t delay_ms) {
  // A client may ask for a negative timeout: due at once.
  uint64_t delay = delay_ms > 0 ? static_cast<uint64_t>(delay_ms) : 0;
  environment_.timers().start(timer, environment_.now_ns() + delay * 1'000'000);
}

void ClassicGroups::start_session(ClassicMember& member, int32_t timeout_ms) {
  uint64_t timeout = timeout_ms > 0 ? static_cast<uint64_t>(timeout_ms) : 0;
  member.session.start(environment_.timers(), environment_.now_ns() + timeout * 1'000'000);
}

void ClassicGroups::keep_alive(ClassicGroup& group, std::string_view member_id) {
  if (!group.is(GroupState::kStable) && !group.is(GroupState::kPreparingRebalance)) return;
  if (ClassicMember* member = group.member(member_id)) start_session(*member);
}

void ClassicGroups::resume(std::string_view group_id, bool rebalance) {
  resume(*entry(group_id), rebalance ? "group_downgraded" : "");
}

void ClassicGroups::resume(Entry& group, std::string_view rebalance_reason) {
  for (const auto& [member_id, member] : group.members()) start_session(*member);
  if (!rebalance_reason.empty()) prepare_rebalance(group, {.reason = rebalance_reason});
}

void ClassicGroups::loaded() {
  // If the limit was lowered, a rebalance leaves the surplus out.
  for (Entry* group : groups_.all<Entry>())
    resume(*group, std::cmp_greater(group->members().size(), config_.max_size) ? "group_too_large" : "");
}

void ClassicGroups::unloaded(ErrorCode error) {
  for (Entry* group : groups_.all<Entry>()) group->reject_waiters(error);
}

}  // namespace pelton::broker::group
