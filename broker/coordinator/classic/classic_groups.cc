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

void ClassicGroups::when_idle(Entry& group, Action event) {
  if (!groups_.tasks().is_busy(group.id())) return event();
  auto run = [this, id = group.id(), incarnation = group.incarnation,
              event = std::move(event)](ErrorCode error) mutable {
    if (error == ErrorCode::kNone && entry(id, incarnation) != nullptr) event();
  };
  groups_.tasks().wait(environment_.budget(), group.id(), coordinator::continue_with(std::move(run)));
}

void ClassicGroups::run_task(Entry& group, coordinator::SteppedWork task) {
  auto run = [this, id = group.id(), incarnation = group.incarnation, task = std::move(task)](WorkStep& step) mutable {
    return entry(id, incarnation) == nullptr || task(step);
  };
  groups_.tasks().run(environment_.budget(), group.id(), std::move(run));
}

void ClassicGroups::walk_members(Entry& group, std::move_only_function<void(ClassicMember&)> visit, Action then) {
  run_task(group, [&members = group.members(), next_id = std::string(), visit = std::move(visit),
                   then = std::move(then)](WorkStep& step) mutable {
    for (auto at = members.lower_bound(next_id); at != members.end();) {
      ClassicMember& member = *(at++)->second;
      if (step.must_yield(member_cost(member.charge.bytes() + member.proposed_assignment.size()))) {
        next_id = member.id();
        return false;
      }
      visit(member);
    }
    then();
    return true;
  });
}

void ClassicGroups::store(Entry& group, Blob ClassicMember::*assignment, coordinator::ErrorCallback stored) {
  auto committed = [this, id = group.id(), incarnation = group.incarnation,
                    stored = std::move(stored)](ErrorCode error) mutable {
    if (Entry* found = entry(id, incarnation))
      when_idle(*found, [stored = std::move(stored), error]() mutable { stored(error); });
  };
  auto encoder = std::make_shared<GroupRecordEncoder>(group, assignment);
  auto write = [this, encoder, committed = std::move(committed)]() mutable {
    const auto position = writer_.write_ahead(encoder->finish(), 1, coordinator::continue_with(std::move(committed)));
    if (position) owner_.before_write({.offset = *position, .key = encoder->key()});
  };
  auto encode = [this, &group, encoder, write = std::move(write)]() mutable {
    encoder->begin();
    walk_members(group, [encoder](ClassicMember& member) { encoder->add(member); }, std::move(write));
  };
  walk_members(group, [encoder](ClassicMember& member) { encoder->measure(member); }, std::move(encode));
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
